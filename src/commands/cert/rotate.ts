import { Args, Flags } from '@oclif/core';
import { BaseCommand } from '../../cli/base-command.js';
import { confirmYes, hasUser } from '../../cli/confirm.js';
import { adviceLines, document } from '../../cli/output/lines.js';
import { cleanText } from '../../cli/output/show-key.js';
import { certificatesIn, type Authority } from '../../cli/security/authority.js';
import { AUTHORITY_FLAGS, openAuthority } from '../../cli/security/find-authority.js';
import { certificateTable } from '../../cli/security/render-certificates.js';
import { advanceRotation, nextStep, ROTATION_STEPS } from '../../cli/security/rotation.js';
import { badUsage } from '../../core/errors.js';

/** The state before each step, and what the operator must do first. */
const BEFORE = {
  start: ['no rotation is in progress; the first step is "start"'],
  switch: [
    'step 1 of 3 is done: ca.crt holds the old and the new authority',
    'next: install ca.crt on nodes, routers and clients, then take the step "switch"',
  ],
  finish: [
    'step 2 of 3 is done: the new authority has issued every certificate again',
    'next: install nodes/NAME/* on each node, routers/NAME/* on each router',
    '      and users/NAME.* on each client;',
    '      when nothing uses the old authority, take the step "finish"',
  ],
};
const FINISHED = [
  'step 3 of 3 is done: ca.crt holds only the new authority',
  'next: install ca.crt on every node, router and client, and back up the new ca.key',
];

const CONFIRMATIONS = {
  switch: 'Does every node, router and client have the ca.crt with both authorities',
  finish: 'Does every node, router and client use its new certificate',
};

/** Replaces a cluster's authority in three steps. */
export default class CertRotate extends BaseCommand {
  static override readonly summary = 'replace the authority without downtime';

  static override readonly description = `Each step changes only local files. Install them before you take the next step. Without a step, shows the progress.

start: adds a new authority to ca.crt. Install ca.crt on every node, router and client.

switch: issues every certificate again, from the new authority. Install them.

finish: removes the old authority from ca.crt. Install ca.crt again.`;

  static override readonly examples = [
    '<%= config.bin %> <%= command.id %> start',
    '<%= config.bin %> <%= command.id %> switch',
    '<%= config.bin %> <%= command.id %> finish --yes',
    '<%= config.bin %> <%= command.id %>',
  ];

  static override readonly args = {
    step: Args.string({
      description: 'the step to take',
      options: [...ROTATION_STEPS],
      ignoreStdin: true,
    }),
  };

  static override readonly flags = {
    ...AUTHORITY_FLAGS,
    yes: Flags.boolean({
      char: 'y',
      summary: "confirm that the previous step's files are installed",
    }),
  };

  async run(): Promise<void> {
    const { args, flags } = await this.parse(CertRotate);
    if (args.step !== undefined) await takeStep(openAuthority(flags), args.step, flags.yes);
    const authority = openAuthority(flags);
    const { dir } = authority;
    const next = nextStep(authority);
    const certificates = certificatesIn(dir);
    const state = args.step === 'finish' ? FINISHED : BEFORE[next];
    await this.print({
      cluster: authority.cluster,
      result: { dir, next, signer: authority.view.name, certificates },
      text: (options) =>
        document([
          ...certificateTable(certificates, options),
          '',
          `files: ${cleanText(dir)}`,
          ...state,
          ...adviceLines(next === 'start' ? [] : ['kv security status'], options),
        ]),
    });
  }
}

async function takeStep(authority: Authority, step: string, given: boolean): Promise<void> {
  const next = nextStep(authority);
  if (step !== next) throw badUsage(`the next step is ${next}, not ${step}; nothing was changed`);
  if (next !== 'start')
    await confirmYes({ what: CONFIRMATIONS[next], given, interactive: hasUser() });
  await advanceRotation(authority);
}
