export function renderMetricsDocs(page: string): Promise<string>;
