import { textOf } from './pages.js';

/** The parts of a Grafana dashboard that the tests read. */
interface Dashboard {
  readonly templating: { readonly list: readonly { name: string; query: string }[] };
  readonly panels: readonly {
    readonly id: number;
    readonly title: string;
    readonly type: string;
    readonly datasource?: { readonly uid: string };
    readonly fieldConfig?: { readonly defaults: { readonly unit?: string } };
    readonly targets?: readonly { readonly expr: string }[];
  }[];
}

export const DASHBOARD = JSON.parse(textOf('deploy/grafana/kv.json')) as Dashboard;

export const PANEL_QUERIES = DASHBOARD.panels.flatMap(({ title, targets = [] }) =>
  targets.map(({ expr }) => ({ title, expr })),
);
