// node bundle.ts FOLDER [SOURCES]: bundles the program into a few files in FOLDER (cached-bundle.js
// says why), and what nodes serve to browsers: the client for web pages, and the console.
//
// Some modules read files beside their own source. In the bundle they find them below SOURCES,
// which is this checkout by default.
import { readFile, writeFile } from 'node:fs/promises'
import { join, relative, sep } from 'node:path'
import process from 'node:process'
import { fileURLToPath } from 'node:url'
import {
  type BuildOptions,
  build,
  type OnLoadArgs,
  type OnLoadResult,
  type PluginBuild
} from 'esbuild'
import { loadMetered } from '../../../../sandbox/src/wasm/metered.ts'
import { buildConsole } from '../../console/bin/build.ts'
import { saveLicences } from './licences.ts'

const CHECKOUT = fileURLToPath(new URL('../../../..', import.meta.url))
const [folder = '', sources = CHECKOUT] = process.argv.slice(2)
const isPackage = sources !== CHECKOUT

/** Modules that are not imported, but found by a URL. In the bundle they are beside the program. */
const BESIDE: Record<string, string> = {
  "new URL('./worker.ts', import.meta.url)": "new URL('./worker.mjs', import.meta.url)",
  "new URL('./thread.ts', import.meta.url)": "new URL('./thread.mjs', import.meta.url)",
  "new URL('./lint-thread.ts', import.meta.url)": "new URL('./lint-thread.mjs', import.meta.url)",
  "new URL('./process.ts', import.meta.url)": "new URL('./process.mjs', import.meta.url)",
  "new URL('../../../client/src/index.ts', import.meta.url)":
    "new URL('./client.js', import.meta.url)",
  "new URL('../../../../tools/console/dist/', import.meta.url)":
    "new URL('./console/', import.meta.url)"
}

const METERED = join(CHECKOUT, 'sandbox/src/wasm/metered.ts')

/**
 * The code that replaces METERED in the bundle. It reads the interpreter's binary, which this
 * script writes beside the program.
 */
const READS_METERED = `import { readFile } from 'node:fs/promises'
export async function loadMetered() {
  return { module: new WebAssembly.Module(await readFile(new URL('./interpreter.wasm', import.meta.url))) }
}`

const MAIN = join(CHECKOUT, 'packages/tools/cli/src/main.ts')

/**
 * The packages that a short command (SHORT_COMMANDS in ../src/run.ts) may import on demand. Each is
 * an entry of the whole program's bundle, under the name on the right.
 */
const ON_DEMAND: Record<string, string> = {
  halley: 'halley',
  '@halley/aso': 'aso',
  '@halley/project': 'project'
}

const FOR_NODE = {
  outdir: folder,
  outExtension: { '.js': '.mjs' },
  bundle: true,
  splitting: true,
  platform: 'node',
  format: 'esm',
  target: 'node26',
  // The applications import the package by its name, whose files in `dist` are written after the
  // bundle.
  alias: {
    'halley-dht': join(CHECKOUT, 'packages/interfaces/library/src/index.ts'),
    'halley-dht/object': join(CHECKOUT, 'packages/ordered/aso/src/index.ts')
  },
  // These load a native library or a program from their own packages.
  external: ['esbuild', 'lmdb', 'udx-native'],
  minifyWhitespace: true,
  // Only a checkout has the sources that the maps lead to.
  sourcemap: isPackage ? false : 'linked',
  sourcesContent: false,
  legalComments: 'none',
  logLevel: 'error',
  // CommonJS packages call `require` for the modules of Node.
  banner: {
    js: "import { createRequire as requireFrom } from 'node:module'; const require = requireFrom(import.meta.url);"
  },
  plugins: [
    { name: 'builtins', setup: importBuiltinsByName },
    {
      name: 'source-urls',
      setup: (bundler) => bundler.onLoad({ filter: /\.[mc]?[jt]s$/ }, withSourceUrl)
    }
  ]
} satisfies BuildOptions

const { metafile } = await build({
  ...FOR_NODE,
  entryPoints: {
    main: MAIN,
    lab: join(CHECKOUT, 'packages/measuring/lab/src/library.ts'),
    'lint-thread': join(CHECKOUT, 'packages/interfaces/library/src/api/lint-thread.ts'),
    process: join(CHECKOUT, 'packages/measuring/lab/src/local/process.ts'),
    thread: join(CHECKOUT, 'packages/measuring/lab/src/results/thread.ts'),
    worker: join(CHECKOUT, 'sandbox/src/pool/worker.ts'),
    ...Object.fromEntries(Object.entries(ON_DEMAND).map(([name, entry]) => [entry, sourceOf(name)]))
  },
  metafile: isPackage
})

// In the bundle of the whole program, a shared chunk has everything that any command needs of it.
// So the short commands are bundled again by themselves, which halves the code that they load.
await build({
  ...FOR_NODE,
  entryPoints: { short: MAIN },
  chunkNames: 'short-[hash]',
  plugins: [{ name: 'short', setup: keepOnlyShortCommands }, ...FOR_NODE.plugins]
})

await build({
  entryPoints: { client: join(CHECKOUT, 'packages/interfaces/client/src/index.ts') },
  outdir: folder,
  bundle: true,
  platform: 'browser',
  format: 'esm',
  target: 'es2022',
  minify: true,
  // Node prints the whole line in which an uncaught error was thrown.
  lineLimit: 160,
  logLevel: 'error'
})

await buildConsole(join(folder, 'console'))
// The sandbox's interpreter is instrumented to count instructions (metered) at build time, so that
// a node serves calls sooner after its start.
await writeFile(join(folder, 'interpreter.wasm'), (await loadMetered()).binary)
if (metafile !== undefined) {
  const modules = Object.keys(metafile.inputs).filter((path) => !path.startsWith('builtin:'))
  await saveLicences(folder, modules)
}

function sourceOf(name: string): string {
  return fileURLToPath(import.meta.resolve(name))
}

/**
 * The plugin for the bundle of the short commands. It leaves out the other commands, and points
 * each import on demand at the whole program's bundle. That bundle has its own copy of every class,
 * so `instanceof` fails on the errors of such an import.
 */
function keepOnlyShortCommands(bundler: PluginBuild): void {
  // The launcher gives the other commands to the whole program.
  bundler.onResolve({ filter: /^\.\/program\.ts$/ }, () => ({ external: true }))
  bundler.onResolve({ filter: /^(?:halley|@halley\/[\w-]+)$/ }, ({ path, kind }) => {
    // With this, the bundler drops the modules of a package whose names are not used.
    if (kind !== 'dynamic-import') return { path: sourceOf(path), sideEffects: false }
    if (ON_DEMAND[path] === undefined) throw new Error(`add ${path} to ON_DEMAND`)
    return { path: `./${ON_DEMAND[path]}.mjs`, external: true }
  })
}

/**
 * Makes an import of one of Node's modules read only the names that are used. A real import reads
 * all exports, and some of these load further modules: `node:http` loads a WebSocket client, which
 * takes twice as long as Node's start. So each importer gets a generated module instead, from which
 * the bundler drops the unused names.
 */
function importBuiltinsByName(bundler: PluginBuild): void {
  bundler.onResolve({ filter: /^node:/ }, ({ path, importer, kind }) =>
    kind === 'import-statement' ? { path, suffix: `?${importer}`, namespace: 'builtin' } : undefined
  )
  bundler.onLoad({ filter: /^/, namespace: 'builtin' }, ({ path }) => {
    const names = Object.keys(process.getBuiltinModule(path) ?? {})
    const lines = [
      `const builtin = /* @__PURE__ */ process.getBuiltinModule('${path}')`,
      'export default builtin',
      ...names.map((name) => `export const ${name} = /* @__PURE__ */ (() => builtin.${name})()`)
    ]
    return { contents: lines.join('\n') }
  })
}

/** Replaces `import.meta.url` in a module by the URL of its source. */
async function withSourceUrl({ path }: OnLoadArgs): Promise<OnLoadResult | undefined> {
  if (path === METERED) return { contents: READS_METERED, loader: 'js' }
  const text = await readFile(path, 'utf8')
  if (!text.includes('import.meta.url')) return undefined
  const source = relative(folder, join(sources, relative(CHECKOUT, path)))
  const url = `new URL(${JSON.stringify(source.split(sep).join('/'))}, import.meta.url).href`
  const contents = text.replace(
    /new URL\('[^']*', import\.meta\.url\)|import\.meta\.url/g,
    (found) => {
      return BESIDE[found] ?? found.replace('import.meta.url', url)
    }
  )
  return { contents, loader: path.endsWith('ts') ? 'ts' : 'js' }
}
