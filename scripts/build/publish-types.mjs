import { readFileSync, writeFileSync } from 'node:fs';
import { createRequire } from 'node:module';
import { posix } from 'node:path';

// An `import` would first scan the whole compiler for its exports.
const ts = createRequire(import.meta.url)('typescript');

/**
 * Prepares the compiler's declarations for programs.
 *
 * The entry point comes to export every type that its signatures mention, however deeply. A program
 * that is compiled with `declaration` must be able to name the type of whatever it gets.
 */
const MARK = '// The other types that these signatures mention.\n';

/**
 * @param folder holds the declarations, some of which an earlier build has already prepared
 * @param entry the entry point's path in it, without an extension
 */
export function publishTypes(folder, entry) {
  const root = `${folder.replaceAll('\\', '/')}/`;
  const path = `${root}${entry}.d.ts`;
  writeFileSync(path, readFileSync(path, 'utf8').split(MARK)[0]);
  const program = ts.createProgram([path], {
    module: ts.ModuleKind.Preserve,
    noLib: true,
    types: [],
  });
  const files = program.getSourceFiles().filter(({ fileName }) => fileName.startsWith(root));
  const texts = new Map(files.map(({ fileName, text }) => [fileName, text]));
  const { exported, mentioned } = typesOf(program, path, (file) => texts.has(file));
  const names = new Set(exported);
  let lines = '';
  for (const { name, file } of mentioned) {
    const declaration = new RegExp(`^(?=(?:interface|type|declare class) ${name}\\b)`, 'gm');
    texts.set(file, texts.get(file).replace(declaration, 'export '));
    if (file !== path) lines += exportOf({ name, file }, path, names);
  }
  texts.set(path, texts.get(path) + MARK + lines);
  for (const [file, text] of texts) writeFileSync(file, portable(text));
}

/** Returns the names that a module exports, and the project's other types that they lead to. */
function typesOf(program, path, isOwn) {
  const checker = program.getTypeChecker();
  const target = (symbol) =>
    symbol.flags & ts.SymbolFlags.Alias ? checker.getAliasedSymbol(symbol) : symbol;
  const exports = checker.getExportsOfModule(
    checker.getSymbolAtLocation(program.getSourceFile(path)),
  );
  const found = new Set(exports.map(target));
  const mentioned = [];
  const visit = (node) => {
    ts.forEachChild(node, visit);
    const reference = ts.isExpressionWithTypeArguments(node)
      ? node.expression
      : (node.typeName ?? node.qualifier);
    const named = reference && checker.getSymbolAtLocation(reference);
    if (named === undefined) return;
    const symbol = target(named);
    const file = symbol.declarations?.[0]?.getSourceFile().fileName;
    if (!isOwn(file) || symbol.flags & ts.SymbolFlags.TypeParameter || found.has(symbol)) return;
    found.add(symbol);
    mentioned.push({ name: symbol.name, file });
  };
  for (const symbol of found) symbol.declarations.forEach(visit);
  return { exported: exports.map(({ name }) => name), mentioned };
}

/** Returns the line that exports a type from `path`. Of two types with one name, the second gets a `_`. */
function exportOf({ name, file }, path, names) {
  let free = name;
  while (names.has(free)) free += '_';
  names.add(free);
  const from = posix.relative(posix.dirname(path), file).replace(/\.d\.ts$/, '.js');
  return `export type { ${free === name ? name : `${name} as ${free}`} } from '${from.replace(/^(?!\.)/, './')}';\n`;
}

function portable(text) {
  return text
    // A private member would make a class of kv differ from the same class of kv-client.
    .replace(/^ *#private;\n/gm, '')
    // TypeScript knows `await using` from 5.2 on.
    .replace(
      /^(?:\/\/ @ts-ignore\n)?(.*(?:lib="esnext\.disposable"|\[Symbol\.asyncDispose\]\())/gm,
      '// @ts-ignore\n$1',
    );
}
