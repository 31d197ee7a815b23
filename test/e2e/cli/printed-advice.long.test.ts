import { readdirSync, readFileSync } from 'node:fs';
import { fileURLToPath } from 'node:url';
import ts from 'typescript';
import { describe, expect, it } from 'vitest';
import { isHarmless } from '../../../src/cli/errors/advice.js';
import { COMMAND_FILES as ids, parseCommand } from '../../support/cli/parse-command.js';

const root = fileURLToPath(new URL('../../..', import.meta.url));

/**
 * Sample values for the placeholders in commands. Any other placeholder is an address or a name.
 */
const VALUES: Readonly<Record<string, string>> = {
  wanted: '3',
  action: 'resume',
  at: '-e 127.0.0.1:7400',
  changes: '',
  checks: 'enabled',
  members: '3',
  next: 'resume',
  of: ' -n orders',
  seed: '1',
  sizes: '--nodes 3',
};

interface Text {
  readonly place: string;
  readonly text: string;
}

/** Expands a template into one text for each combination of its conditional branches. */
function textsOf(node: ts.Expression): readonly string[] {
  if (ts.isStringLiteralLike(node)) return [node.text];
  if (ts.isParenthesizedExpression(node)) return textsOf(node.expression);
  if (ts.isConditionalExpression(node))
    return [...textsOf(node.whenTrue), ...textsOf(node.whenFalse)];
  if (!ts.isTemplateExpression(node)) {
    const name = node.getText();
    return [VALUES[name] ?? (/address|listen/.test(name) ? '127.0.0.1:7400' : 'n1')];
  }
  return node.templateSpans.reduce<readonly string[]>(
    (heads, { expression, literal }) =>
      heads.flatMap((head) => textsOf(expression).map((text) => head + text + literal.text)),
    [node.head.text],
  );
}

/** Detects help text, which users read but do not paste. */
function isHelp(node: ts.Node): boolean {
  if (
    ts.isPropertyDeclaration(node) &&
    /^(?:summary|description|examples)$/.test(node.name.getText())
  )
    return true;
  return ts.isPropertyAssignment(node) && /^(?:summary|description)$/.test(node.name.getText());
}

/** Returns all strings in a source file, except help text. */
function textsIn(file: string): readonly Text[] {
  const source = ts.createSourceFile(
    file,
    readFileSync(`${root}src/${file}`, 'utf8'),
    ts.ScriptTarget.Latest,
    true,
  );
  const found: Text[] = [];
  const visit = (node: ts.Node): void => {
    if (isHelp(node)) return;
    if (ts.isStringLiteralLike(node) || ts.isTemplateExpression(node)) {
      const { line } = source.getLineAndCharacterOfPosition(node.getStart());
      const place = `${file}:${line + 1}`;
      // `keyCommand` appends the key.
      const key = /^keyCommand\(/.test(node.parent.getText()) ? ' k' : '';
      found.push(...textsOf(node).map((text) => ({ place, text: text + key })));
    }
    node.forEachChild(visit);
  };
  visit(source);
  return found;
}

/** Matches `kv ...` as a whole line or after `try:`. */
const COMMAND = /^(?:try: | {5})?((?:npx )?kv .*)$/;

/** A failed handshake is explained in one line, because programs and peers log only the message. */
const ONE_LINE = /^(?:rpc\/handshake-problem|core\/security\/tls-required|core\/caller-advice)\.ts/;

/** Texts that are one line by design and must name a command: jobs, progress, refusals. */
const NAMES_A_COMMAND = [
  'wording/cleanup-job.ts',
  'cli/rebalance/join-progress.ts',
  'core/rebalance/staged-refusal.ts',
  'core/releases.ts',
  'node/rebalance/plan-driver.ts',
  'node/rebalance/request-refusals.ts',
];

const lines = readdirSync(`${root}src`, { recursive: true, encoding: 'utf8' })
  // Skip generated code and the dashboard's confirmation prompts, which contain no advice.
  .filter((file) => /\.tsx?$/.test(file) && !/^generated|^tui\/operations\/act\.ts/.test(file))
  .flatMap(textsIn)
  .flatMap(({ place, text }) => text.split('\n').map((line) => ({ place, line })));
const advice = lines.flatMap(({ place, line }) => {
  const command = COMMAND.exec(line)?.[1];
  // Skip `kv ${name}`, where the command is only known at run time.
  return command === undefined || /^kv (?:help (?:cert )?)?n1/.test(command)
    ? []
    : [{ place, command }];
});

describe('printed advice', () => {
  it('is found in the sources', () => {
    expect(advice.length).toBeGreaterThan(100);
  });

  it.each(advice)('at $place is a valid command: $command', async ({ command }) => {
    await expect(parseCommand(command)).resolves.toBeUndefined();
  });

  it('never deletes, stops or cancels anything', () => {
    expect(advice.filter(({ command }) => !isHarmless(command))).toEqual([]);
  });

  it('appears on its own line, never within a sentence', () => {
    const within = lines.filter(({ place, line }) => {
      if (ONE_LINE.test(place)) return false;
      const [, first = '', second = ''] = /\bkv ([a-z]+)(?: ([a-z]+))?/.exec(line) ?? [];
      return !COMMAND.test(line) && (ids.has(`${first}:${second}`) || ids.has(first));
    });
    // One sentence in each of these files, and no other.
    const files = within.map(({ place }) => place.replace(/:.*/, ''));
    expect(files.sort()).toEqual([...NAMES_A_COMMAND].sort());
  });
});
