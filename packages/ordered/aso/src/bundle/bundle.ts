// Bundles an object's files and packages into one module, with esbuild. `readObject` (../source.ts)
// calls it. The "author" is the user who wrote the object. A bundle has these lines:
//
//   // halley bundle of class Seats       the header (packages/dht/model/src/record/bundle.ts)
//   var Seats=class{…};export{…};         the code, with its names but without spaces
//   // halley rules: 2                    the revision of the sandbox's rules, present only
//                                         together with the next line (sandbox/src/rules.ts)
//   // halley globals: intl               the optional globals that the code needs, if any
//   // halley warning: …                  a warning for the deploy to report, if any
//   //# sourceMappingURL=data:…           the positions in the author's files, for errors
//
// The same source has to give the same bundle in every folder, because code is identified by its
// hash. But esbuild derives names from paths, and settings from the tsconfig.json and package.json
// above a file. So the author's files are loaded in an esbuild namespace of their own, under
// relative names, and get only the settings that change their meaning (typescript.ts).

import { realpath } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import { basename, dirname, resolve } from 'node:path'
import {
  bundleHeader,
  globalsLine,
  IMPLIED_RULES_LINE,
  limitsLine,
  warningLines
} from '@halley/model'
import { linkScript } from '@halley/sandbox/link'
import { RULES, withRules } from '@halley/sandbox/rules'
import type { BuildFailure, Loader, Message, PluginBuild } from 'esbuild'
import MagicString from 'magic-string'
import { compileClass } from '../classes/compile.ts'
import { mistakeAt, SourceError } from '../errors.ts'
import { isTypeScript, packageOf } from '../files.ts'
import { GUEST_CONSTANTS } from '../guest/constants.ts'
import { readGuestFile } from '../guest/files.ts'
import { parseOutput } from '../syntax/tree.ts'
import {
  compileWorkflow,
  WORKFLOW_BANNER,
  WORKFLOW_COMET,
  workflowGroups
} from '../workflows/compile.ts'
import { build, transform } from './esbuild.ts'
import { groupsIn, takesReads } from './globals.ts'
import { classMergeWarnings } from './merges.ts'
import { withoutNeedlessNames } from './names.ts'
import { IS_GENERATED } from './object-imports.ts'
import { checkOutput } from './output.ts'
import { choosePackageBuilds, NODE_ENV } from './package-builds.ts'
import { CLOCK_PRELUDE, withPackageClock } from './package-clock.ts'
import { sectionsOf } from './sections.ts'
import { sloppyWarnings } from './sloppy.ts'
import { inlineMap } from './source-map.ts'
import { Sources } from './sources.ts'
import { nearest, tsconfigOf } from './tsconfig.ts'
import { applyTsconfig, TARGET, verbatimImports } from './typescript.ts'

/** The namespaces of the author's files, and of generated modules. */
const OWN = 'own'
const GENERATED = 'generated'

const OUTPUT = {
  format: 'esm',
  target: TARGET,
  legalComments: 'none',
  sourcesContent: false,
  logLevel: 'silent'
} as const

interface Built {
  readonly className: string | undefined
  readonly code: string
  readonly map: string
}

/**
 * Returns the bundle of a main file with the given text.
 *
 * The first build (`full`) includes the imports that only `verbatimModuleSyntax` keeps
 * (typescript.ts). If there are such imports, a second build (`lean`) omits them. The lean bundle
 * is used if the full one fails to build, or if both have the same code.
 * @param onImport is called with the path of each of the author's files that is read
 * @throws SourceError
 */
export async function bundle(
  file: string,
  text: string,
  onImport?: (path: string) => void
): Promise<string> {
  // esbuild resolves links, and must arrive at the same path if a file imports the main one. Text
  // from a pipe has no file.
  const main = await realpath(file).catch(() => resolve(file))
  const [verbatim, sources] = [new Sources(main, text, onImport), new Sources(main, text, onImport)]
  const full = await buildFrom(verbatim, true).catch((error: unknown) => {
    if (verbatim.verbatim.length === 0) throw error
  })
  if (full !== undefined && verbatim.verbatim.length === 0) return textOf(full, verbatim.warnings)

  // Most imports that only verbatimModuleSyntax keeps are meant for types. They must not prevent a
  // deploy.
  const lean = await buildFrom(sources, false)
  if (lean.code === full?.code) return textOf(lean, sources.warnings)
  const imports = `${verbatim.verbatim.sort().join(', ')}, as verbatimModuleSyntax in tsconfig.json demands; write "import type" for types`
  return full === undefined
    ? textOf(lean, [...sources.warnings, `the bundle cannot run ${imports}`])
    : textOf(full, verbatim.warnings)
}

function textOf({ className, code, map }: Built, warnings: readonly string[]): string {
  return bundleHeader(className) + code + warningLines(warnings) + inlineMap(map, ownName)
}

/**
 * Builds the code in three steps: esbuild bundles the files, the output is checked and edited, and
 * esbuild adds the banner and removes whitespace.
 */
async function buildFrom(sources: Sources, isVerbatim: boolean): Promise<Built> {
  // The compilers need esbuild's resolver, so they run while it loads the entry, and leave their
  // findings in these variables.
  let className: string | undefined
  let classLines = ''
  let isWorkflow = false
  let isAlwaysWritable = false
  let hasImpliedRules = false
  const setup = (bundler: PluginBuild) => {
    sources.bundler = bundler
    // The text of 'halley-dht/object'. A workflow gets another `comet`, and `$&` changes nothing.
    const api = () =>
      readGuestFile('object.js').replace('globalThis.comet', isWorkflow ? WORKFLOW_COMET : '$&')
    generate(bundler, api, async () => {
      const workflow = await compileWorkflow(sources)
      className = workflow?.name
      isWorkflow = workflow !== undefined
      hasImpliedRules = workflow?.hasImpliedRules === true
      if (workflow !== undefined) return workflow.entry
      const compiled = await compileClass(sources)
      className = compiled?.name
      isAlwaysWritable = compiled?.isAlwaysWritable === true
      classLines = limitsLine(compiled?.limits ?? {})
      return compiled?.entry ?? "export { default } from 'halley:main'"
    })
    recordImporters(bundler, sources)
    loadSources(bundler, sources, isVerbatim)
    choosePackageBuilds(bundler)
  }
  // esbuild finds the `paths` of the nearest tsconfig.json by itself, but does not follow its
  // `references`. So a config that was found through a reference is passed explicitly.
  const tsconfig = (await tsconfigOf(sources, sources.main))?.path
  const { outputFiles } = await build({
    ...OUTPUT,
    ...(tsconfig === undefined || tsconfig === nearest(sources.main, 'tsconfig.json')
      ? {}
      : { tsconfig }),
    entryPoints: ['halley:entry'],
    absWorkingDir: sources.root,
    bundle: true,
    write: false,
    platform: 'browser',
    define: NODE_ENV,
    keepNames: true,
    sourcemap: 'inline',
    plugins: [{ name: 'halley', setup }]
  }).catch((error: BuildFailure) => explained(error, sources))
  const bundled = withNodeDefaults(outputFiles[0]?.text ?? '')
  const portable = (isWorkflow ? withCometId(bundled) : bundled).replace(WRAPPER_NAME, '$1"')
  const program = parseOutput(portable)
  checkOutput(portable, program, sources, ownName, className !== undefined && !isWorkflow)
  const sections = sectionsOf(portable, program)
  for (const message of sloppyWarnings(program, sections, fileName)) sources.warn(message)
  if (isAlwaysWritable)
    for (const message of classMergeWarnings(program, sections)) sources.warn(message)
  const plain = withPackageClock(withoutNeedlessNames(portable, program), program, sections)
  // esbuild turns `using` into calls of `__using`. Such code gets disposable.js, and the preludes
  // that define its symbols.
  const disposes = /DisposableStack|\b(?:SuppressedError|__using)\b/.test(plain)
  const { code, map } = await transform(plain, {
    ...OUTPUT,
    banner:
      (isWorkflow ? WORKFLOW_BANNER : classLines) +
      PRELUDES.flatMap(([sign, prelude]) =>
        plain.includes(sign) || (disposes && sign.startsWith('Symbol.')) ? prelude : []
      ).join('') +
      (disposes ? await preludeOf('disposable.js') : ''),
    minifyWhitespace: true,
    treeShaking: true,
    sourcemap: 'external'
  })
  // The groups of optional globals, such as `intl`, for the line `halley globals`. `reads` lets a
  // class read other instances. `dom` tells nodes that the bundle's `AbortSignal` follows the DOM
  // standard (dht/model/src/old-data/meaning.ts).
  const groups = groupsIn(program)
  if (className !== undefined && !isWorkflow && takesReads(program)) groups.push('reads')
  if (isWorkflow || groups.includes('events')) groups.push('dom')
  const lastLines =
    (hasImpliedRules ? IMPLIED_RULES_LINE : '') +
    globalsLine(isWorkflow ? workflowGroups(groups) : groups)
  const rules = isWorkflow ? RULES.declaredCleanup : RULES.standards
  return { className, code: withRules(code + lastLines, rules), map }
}

/** A file of ../guest with its imports, minified to one line that runs in front of the bundle. */
async function preludeOf(file: string): Promise<string> {
  const { code } = await transform(`(${linkScript(file, readGuestFile)})()`, {
    minifyWhitespace: true
  })
  return code.trim()
}

/**
 * Matches the start of the path in the name of a wrapper, the function that esbuild puts around a
 * CommonJS or lazily loaded module. That part is removed, because it depends on where packages are
 * installed.
 */
const WRAPPER_NAME = /(?<=__(?:commonJS|esm)\(\{\n)( +(?:async )?)"[^"\n]*node_modules\//g

/**
 * Edits esbuild's output so that a default import of CommonJS works in both of its usual meanings.
 *
 * If the module sets `__esModule`, the import is `module.exports` in Node.js, but `exports.default`
 * in bundlers. Programs are written for either. The meaning of Node.js is chosen if the module has
 * no `exports.default`, or if the program reads `.default` of the import itself. The first edit
 * changes the condition in esbuild's helper `__toESM`, and the second passes 1 as its `isNodeMode`.
 */
function withNodeDefaults(code: string): string {
  return code
    .replace('isNodeMode || !mod || !mod.__esModule', '$& || !("default" in mod)')
    .replace(/\b(import_[\w$]+) = __toESM\(require_[\w$]+\(\)(?=\))/g, (call, name) =>
      code.includes(`${name}.default.default`) ? `${call}, 1` : call
    )
}

/**
 * Adds a getter for `comet.id` to the bundle of a workflow that reads it from the imported `comet`.
 * The `comet` that the sandbox gives to workflows has no `id`.
 */
function withCometId(code: string): string {
  const getter =
    "get id() { const key = this.getASOKey(); return key?.slice(key.indexOf('/') + 1) }"
  // Finds `var comet = globalThis…;`, and wraps it if the code has `comet.id` or `{ id } = comet`.
  return code.replace(/^var (comet\d*) = (globalThis[.[].*);$/m, (line, name, comet) =>
    new RegExp(`\\b${name}\\.id\\b|\\bid\\b[^{};]*\\} = ${name}\\b`).test(code)
      ? `var ${name} = { __proto__: ${comet}, ${getter} };`
      : line
  )
}

/** Pairs of a text and a prelude. If the bundle contains the text, the prelude runs before it. */
const PRELUDES = [
  CLOCK_PRELUDE,
  // zod compiles each schema when it is first used. Every event starts from a fresh heap, so every
  // event would pay for that again.
  ['__zod_globalConfig', 'globalThis.__zod_globalConfig={jitless:true};'],
  // The sandbox's engine lacks the symbols that `using` looks for.
  ...['dispose', 'asyncDispose'].map(
    (name) =>
      [
        `Symbol.${name}`,
        `globalThis.Symbol.${name}??=globalThis.Symbol.for("Symbol.${name}");`
      ] as const
  )
] as const

/** The file name of a source in esbuild's output, or undefined if the file is not the author's. */
function ownName(source: string): string | undefined {
  return source.startsWith(`${OWN}:`) ? source.slice(OWN.length + 1) : undefined
}

/** The name of a source in messages. For a package, the path begins at the package's name. */
function fileName(source: string): string {
  return ownName(source) ?? source.replace(/^.*node_modules\//, '')
}

/**
 * Supplies the modules that are not the author's: the entry, 'halley-dht/object', and the files of
 * ../guest as `halley:guest/FILE`.
 */
function generate(bundler: PluginBuild, api: () => string, entry: () => Promise<string>): void {
  const generated = (path: string) => ({ path, namespace: GENERATED })
  bundler.onResolve({ filter: /^halley:(?:entry|guest\/\w+\.js)$/ }, ({ path }) =>
    generated(path.replace(/^.*[:/]/, ''))
  )
  bundler.onResolve({ filter: /^\.\//, namespace: GENERATED }, ({ path }) =>
    generated(path.slice(2))
  )
  bundler.onResolve({ filter: IS_GENERATED }, () => generated('halley-dht/object'))
  bundler.onLoad({ filter: /./, namespace: GENERATED }, async ({ path }) => {
    if (path === 'entry') return { contents: await entry() }
    if (path === 'halley-dht/object') return { contents: api() }
    return { contents: path === 'host.js' ? HOST_MODULE : readGuestFile(path) }
  })
}

/** The text of `host.js`, from which the files of ../guest import their constants. */
const HOST_MODULE = Object.entries(GUEST_CONSTANTS)
  .map(([name, value]) => `export const ${name} = ${JSON.stringify(value)}`)
  .join('\n')

/** Fills `sources.importers`, so that an error can name the package to replace (`importerOf`). */
function recordImporters(bundler: PluginBuild, { importers }: Sources): void {
  bundler.onResolve({ filter: /^[^./]/ }, ({ path, importer }) => {
    const name = packageOf(`node_modules/${path}`) ?? ''
    if (importer !== '')
      importers.getOrInsertComputed(name, () => new Set()).add(packageOf(importer) ?? '')
    return undefined
  })
}

/**
 * Resolves the author's files into the namespace OWN, and loads them with the compilers' edits and
 * the settings of tsconfig.json. A package's file is loaded here only if it was edited.
 */
function loadSources(bundler: PluginBuild, sources: Sources, isVerbatim: boolean): void {
  const own = (path: string) => ({ path: sources.nameOf(path), namespace: OWN })
  const rewritten = (path: string, source: string) => {
    const text = sources.rewritten.get(path)
    return (
      text && `${text}\n//# sourceMappingURL=${text.generateMap({ source, hires: true }).toUrl()}`
    )
  }
  bundler.onResolve({ filter: /^halley:main$/ }, () => own(sources.main))
  bundler.onResolve({ filter: /./, namespace: OWN }, async ({ path, kind, resolveDir }) => {
    const found = await bundler.resolve(path, { kind, resolveDir, namespace: 'file' })
    if (found.external)
      return { errors: [{ text: `cannot bundle "${path}": install it as a package` }] }
    return found.namespace === 'file' && sources.isOwn(found.path) ? own(found.path) : undefined
  })
  bundler.onLoad({ filter: /./, namespace: OWN }, async ({ path: name }) => {
    const path = sources.pathOf(name)
    const source = `${OWN}:${name}`
    if (isVerbatim && isTypeScript(path)) await keepImports(sources, path).catch(explained)
    const text = rewritten(path, source) ?? (await sources.text(path))
    const contents = await applyTsconfig(sources, path, text, source).catch(explained)
    return { contents, loader: loaderOf(path), resolveDir: dirname(path) }
  })
  bundler.onLoad({ filter: /./, namespace: 'file' }, ({ path }) => {
    const contents = rewritten(path, basename(path))
    return contents === undefined ? undefined : { contents, loader: loaderOf(path) }
  })
}

/** Adds `import "module";` for each import that only `verbatimModuleSyntax` keeps. */
async function keepImports(sources: Sources, path: string): Promise<void> {
  for (const { from, at } of await verbatimImports(sources, path)) {
    const text = sources.rewritten.get(path) ?? new MagicString(await sources.text(path))
    sources.rewritten.set(path, text.appendLeft(at, `import ${from};`))
    sources.verbatim.push(`${from} for ${sources.nameOf(path)}`)
  }
}

function loaderOf(path: string): Loader {
  if (isTypeScript(path)) return 'ts'
  return /\.json$/i.test(path) ? 'json' : 'js'
}

/** For `catch`: throws esbuild's first error as a SourceError, and any other error as it is. */
function explained(error: BuildFailure, sources?: Sources): never {
  throw error.errors?.[0] === undefined ? error : explain(error.errors[0], sources)
}

function explain({ text, location, detail }: Message, sources: Sources | undefined): SourceError {
  if (detail instanceof SourceError) return detail
  if (location === null || location.file.startsWith(`${GENERATED}:`)) {
    if (!text.startsWith('No matching export')) return new SourceError('CODE_INVALID', text)
    return new SourceError(
      'CODE_INVALID',
      'the module has no default export; write: export default class { … }'
    )
  }
  const file = ownName(location.file) ?? location.file
  // esbuild counts columns in bytes.
  const column = Buffer.from(location.lineText).subarray(0, location.column).toString().length + 1
  return mistakeAt({ file, line: location.line, column }, reword(text, importerOf(file, sources)))
}

/**
 * Describes the importing file for an error. For an indirect dependency it also names the package
 * that the author has imported, which is the one to replace.
 */
function importerOf(file: string, sources: Sources | undefined): string {
  const name = packageOf(file)
  if (name === undefined) return 'this file'
  // A breadth-first search through the importers. The importer '' stands for the author's files.
  const chain = new Set([name])
  for (const link of chain) {
    const importers = [...(sources?.importers.get(link) ?? [])].sort()
    if (importers.includes('') && link !== name) return `the package ${name}, which ${link} needs,`
    if (importers.includes('')) break
    for (const importer of importers) chain.add(importer)
  }
  return `the package ${name}`
}

function reword(text: string, importer: string): string {
  if (text.startsWith('No loader is configured for ".wasm"'))
    return `${importer} imports WebAssembly, which objects cannot run`
  if (text.startsWith('No loader is configured for ".node"'))
    return `${importer} imports a native addon, which objects cannot run`
  const missing = /^Could not resolve "(.*)"$/.exec(text)?.[1]
  if (missing === undefined) return text.replaceAll(`"${OWN}:`, '"')
  if (isBuiltin(missing))
    return `${importer} imports "${missing}", but objects cannot use Node's modules; use code that also runs in browsers`
  return `${importer} imports "${missing}", which ${/^[./]/.test(missing) ? 'does not exist' : 'is not installed'}`
}
