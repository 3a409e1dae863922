// Bundles an object's files and packages into one module, with esbuild.
//
//   // halley bundle of class Seats       the header (packages/model/src/bundle.ts)
//   var Seats=class{…};export{…};         the code, with its names but without spaces
//   // halley warning: …                  what a deploy reports, if anything
//   //# sourceMappingURL=data:…           the places in the author's files, for errors
//
// The bundle is the same in every folder, because hashes identify code. esbuild derives names from paths, and settings from the
// tsconfig.json and package.json above a file. So the author's files are in a namespace of their own, under relative names.
import { realpath } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import { basename, dirname, resolve } from 'node:path'
import { bundleHeader, warningLines } from '@halley/model'
import { type BuildFailure, build, type Loader, type Message, type PluginBuild, transform } from 'esbuild'
import { ADAPTER } from '../classes/adapter.ts'
import { compileClass } from '../classes/compile.ts'
import { mistakeAt, SourceError } from '../errors.ts'
import { isTypeScript, packageOf } from '../files.ts'
import { IN_BUNDLE } from '../global.ts'
import { inlineMap } from './source-map.ts'
import { Sources } from './sources.ts'

/** The namespaces of the author's files, and of generated modules. */
const OWN = 'own'
const GENERATED = 'generated'

const OUTPUT = {
  format: 'esm',
  target: 'es2023',
  legalComments: 'none',
  sourcesContent: false,
  logLevel: 'silent'
} as const

/** @throws SourceError */
export async function bundle(file: string, text: string, onImport?: (path: string) => void): Promise<string> {
  // esbuild resolves links, and must arrive at the same path if a file imports the main one. Text from a pipe has no file.
  const sources = new Sources(await realpath(file).catch(() => resolve(file)), text, onImport)
  let className: string | undefined
  const setup = (bundler: PluginBuild) => {
    generate(bundler, async () => {
      const compiled = await compileClass(sources, bundler)
      className = compiled?.name
      return compiled?.entry ?? "export { default } from 'halley:main'"
    })
    loadSources(bundler, sources)
  }
  const { outputFiles } = await build({
    ...OUTPUT,
    entryPoints: ['halley:entry'],
    absWorkingDir: sources.root,
    bundle: true,
    write: false,
    platform: 'browser',
    define: { 'process.env.NODE_ENV': '"production"' },
    sourcemap: 'inline',
    plugins: [{ name: 'halley', setup }]
  }).catch((error: BuildFailure) => {
    throw error.errors?.[0] === undefined ? error : explain(error.errors[0])
  })
  const portable = (outputFiles[0]?.text ?? '').replace(WRAPPER_NAME, '$1"')
  const { code, map } = await transform(portable, {
    ...OUTPUT,
    banner: portable.includes('__zod_globalConfig') ? ZOD_WITHOUT_JIT : '',
    minifyWhitespace: true,
    sourcemap: 'external'
  })
  return bundleHeader(className) + code + warningLines(sources.warnings) + inlineMap(map, ownName)
}

/** The function around a CommonJS or lazily loaded module is named after its path, which depends on where packages are installed. */
const WRAPPER_NAME = /(?<=__(?:commonJS|esm)\(\{\n)( +(?:async )?)"[^"\n]*node_modules\//g

/** zod compiles each schema when it is first used. Every event starts from a fresh heap, so every event would pay for that again. */
const ZOD_WITHOUT_JIT = 'globalThis.__zod_globalConfig={jitless:true};'

function ownName(source: string): string | undefined {
  return source.startsWith(`${OWN}:`) ? source.slice(OWN.length + 1) : undefined
}

function generate(bundler: PluginBuild, entry: () => Promise<string>): void {
  bundler.onResolve({ filter: /^halley:(entry|adapter)$/ }, ({ path }) => ({
    path: path.slice('halley:'.length),
    namespace: GENERATED
  }))
  bundler.onResolve({ filter: /^(halley-dht\/object|@halley\/aso)$/ }, () => ({
    path: 'halley-dht/object',
    namespace: GENERATED
  }))
  bundler.onLoad({ filter: /^entry$/, namespace: GENERATED }, async () => ({ contents: await entry() }))
  bundler.onLoad({ filter: /^adapter$/, namespace: GENERATED }, () => ({ contents: ADAPTER }))
  bundler.onLoad({ filter: /^halley-dht/, namespace: GENERATED }, () => ({
    contents: IN_BUNDLE
  }))
}

function loadSources(bundler: PluginBuild, sources: Sources): void {
  const own = (path: string) => ({ path: sources.nameOf(path), namespace: OWN })
  const rewritten = (path: string, source: string) => {
    const text = sources.rewritten.get(path)
    return text && `${text}\n//# sourceMappingURL=${text.generateMap({ source, hires: true }).toUrl()}`
  }
  bundler.onResolve({ filter: /^halley:main$/ }, () => own(sources.main))
  bundler.onResolve({ filter: /./, namespace: OWN }, async ({ path, kind, resolveDir }) => {
    const found = await bundler.resolve(path, { kind, resolveDir, namespace: 'file' })
    if (found.external) return { errors: [{ text: `cannot bundle "${path}": install it as a package` }] }
    return found.namespace === 'file' && sources.isOwn(found.path) ? own(found.path) : undefined
  })
  bundler.onLoad({ filter: /./, namespace: OWN }, async ({ path: name }) => {
    const path = sources.pathOf(name)
    const contents = rewritten(path, `${OWN}:${name}`) ?? (await sources.text(path))
    return { contents, loader: loaderOf(path), resolveDir: dirname(path) }
  })
  bundler.onLoad({ filter: /./, namespace: 'file' }, ({ path }) => {
    const contents = rewritten(path, basename(path))
    return contents === undefined ? undefined : { contents, loader: loaderOf(path) }
  })
}

function loaderOf(path: string): Loader {
  if (isTypeScript(path)) return 'ts'
  return /\.json$/i.test(path) ? 'json' : 'js'
}

function explain({ text, location, detail }: Message): SourceError {
  if (detail instanceof SourceError) return detail
  if (location === null || location.file.startsWith(`${GENERATED}:`)) {
    const lacksDefault = text.startsWith('No matching export')
    return new SourceError(
      'CODE_INVALID',
      lacksDefault ? 'the module has no default export; write: export default class { … }' : text
    )
  }
  const file = ownName(location.file) ?? location.file
  // esbuild counts columns in bytes.
  const column = Buffer.from(location.lineText).subarray(0, location.column).toString().length + 1
  return mistakeAt({ file, line: location.line, column }, reword(text, file))
}

function reword(text: string, file: string): string {
  const missing = /^Could not resolve "(.*)"$/.exec(text)?.[1]
  if (missing === undefined) return text.replaceAll(`"${OWN}:`, '"')
  const name = packageOf(file)
  const importer = name === undefined ? 'this file' : `the package ${name}`
  if (isBuiltin(missing))
    return `${importer} imports "${missing}", but objects cannot use Node's modules; use code that also runs in browsers`
  return `${importer} imports "${missing}", which ${/^[./]/.test(missing) ? 'does not exist' : 'is not installed'}`
}
