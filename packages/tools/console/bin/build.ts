// Bundles the console for browsers. packages/tools/cli/bin/bundle.ts calls this, and nodes serve
// the files (packages/interfaces/gateway/src/routes/console.ts).
//
//   index.html                 the page
//   main-HASH.js, …            its modules; the editor and the figures are loaded when they are
//                              needed
//   trials-HASH.js             the web worker that runs handlers in the sandbox of nodes
//   world-HASH.js              the web worker with a simulated network
//   interpreter-HASH.wasm      the JavaScript engine of the sandbox
//
// All are compressed already. The names change with the contents, so browsers keep the files for
// ever.
import { mkdir, readdir, readFile, writeFile } from 'node:fs/promises'
import { createRequire } from 'node:module'
import { dirname, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import { gzipSync } from 'node:zlib'
import {
  type BuildOptions,
  type BuildResult,
  build,
  type OnLoadArgs,
  type PluginBuild
} from 'esbuild'
import { SANDBOX_ERRORS } from '../../../../sandbox/src/machine/outcome.ts'
import { LIBRARY_ERRORS } from '../../../dht/local-client/src/errors.ts'
import { MODEL_ERRORS } from '../../../dht/model/src/errors.ts'
import { FAILURES } from '../../../dht/model/src/requests/failure.ts'
import { CALL_ERRORS } from '../../../dht/objects/src/errors.ts'
import { GATEWAY_ERRORS } from '../../../interfaces/gateway/src/errors/errors.ts'

const ROOT = fileURLToPath(new URL('../../../..', import.meta.url))
const SOURCES = join(ROOT, 'packages/tools/console/src')

type ErrorTable = Readonly<Record<string, { readonly means: string; readonly advice?: string }>>

/** The errors that requests and handlers can meet. */
const ERROR_TABLES: readonly ErrorTable[] = [
  FAILURES,
  MODEL_ERRORS,
  LIBRARY_ERRORS,
  GATEWAY_ERRORS,
  SANDBOX_ERRORS,
  CALL_ERRORS
]

/**
 * The shim in src/worker/node that the workers get in place of each module. The replaced modules
 * are those of Node.js, and the sandbox's own for its engine, its threads and `crypto.subtle`.
 */
const IN_BROWSER: Record<string, string> = {
  'node:buffer': 'others.ts',
  'node:crypto': 'crypto.ts',
  'node:zlib': 'zlib.ts',
  'node:util': 'others.ts',
  'node:timers/promises': 'others.ts',
  'node:os': 'others.ts',
  'node:worker_threads': 'others.ts',
  './engine.ts': 'others.ts',
  './pool/pool.ts': 'others.ts',
  './long-pool.ts': 'others.ts',
  './pool.ts': 'others.ts',
  './subtle.ts': 'others.ts'
}

/**
 * The code that replaces the library in the workers, for both its public and its internal entry. It
 * exports only what packages/measuring/testing needs.
 */
const OF_LIBRARY = `
  export { NodeClasses, objectOf, queriesOf, roomOf, workflowOf } from '@halley/classes'
  export { Client, HalleyError, Logs, Operators } from '@halley/local-client'
  export { evaluate, evaluateJob } from '@halley/node/handlers'`

const COMMON = {
  bundle: true,
  format: 'esm',
  target: 'es2022',
  minify: true,
  write: false,
  absWorkingDir: ROOT,
  legalComments: 'none',
  logLevel: 'error',
  entryNames: '[name]-[hash]',
  chunkNames: '[name]-[hash]',
  assetNames: '[name]-[hash]',
  loader: { '.wasm': 'copy', '.svg': 'copy' }
} satisfies BuildOptions

/** Creates the folder, with the console's files. */
export async function buildConsole(folder: string): Promise<void> {
  const assets = await build({
    ...COMMON,
    entryPoints: {
      icon: join(SOURCES, 'page/icon.svg'),
      interpreter: '@jitl/quickjs-wasmfile-release-sync/wasm'
    },
    outdir: folder
  })
  const worker = await build({
    ...COMMON,
    entryPoints: ['trials', 'world'].map((name) => join(SOURCES, `worker/${name}.ts`)),
    outdir: folder,
    splitting: true,
    inject: [join(SOURCES, 'worker/node/globals.ts')],
    define: {
      INTERPRETER: JSON.stringify(nameOf(assets, 'interpreter', '.wasm'))
    },
    plugins: [{ name: 'browser', setup: inBrowser }]
  })
  const page = await build({
    ...COMMON,
    entryPoints: [join(SOURCES, 'page/main.tsx')],
    outdir: folder,
    splitting: true,
    jsx: 'automatic',
    jsxImportSource: 'preact',
    define: {
      TRIALS: JSON.stringify(`console/${nameOf(worker, 'trials')}`),
      WORLD: JSON.stringify(`console/${nameOf(worker, 'world')}`),
      REMEDIES: JSON.stringify(remedies()),
      EXAMPLES: JSON.stringify(await readExamples()),
      COMET: JSON.stringify(await readComet())
    }
  })
  const html = (await readFile(join(SOURCES, 'page/index.html'), 'utf8'))
    .replace('main.tsx', `console/${nameOf(page, 'main')}`)
    .replace('style.css', `console/${nameOf(page, 'main', '.css')}`)
    .replace('icon.svg', `console/${nameOf(assets, 'icon', '.svg')}`)
  await mkdir(folder, { recursive: true })
  const files = [assets, worker, page].flatMap(({ outputFiles }) => outputFiles)
  for (const { path, contents } of [...files, { path: join(folder, 'index.html'), contents: html }])
    await writeFile(`${path}.gz`, gzipSync(contents, { level: 9 }))
}

/** The file that an entry point became. */
function nameOf({ outputFiles = [] }: BuildResult, entry: string, ending = '.js') {
  const names = outputFiles.map(({ path }) => path.split(/[\\/]/).at(-1) ?? '')
  return names.find((name) => name.startsWith(`${entry}-`) && name.endsWith(ending))
}

/** The advice for each code. If several tables have some, that of the first counts. */
function remedies(): Record<string, string> {
  const advised = ERROR_TABLES.flatMap((table) => Object.entries(table))
  return Object.fromEntries(
    advised
      .toReversed()
      .flatMap(([code, { advice }]) => (advice === undefined ? [] : [[code, withoutLinks(advice)]]))
  )
}

function withoutLinks(markdown: string): string {
  return markdown.replace(/\[([^\]]*)\]\([^)]*\)/g, '$1')
}

/** The examples whose object is in JavaScript, each with the first paragraph of its README. */
async function readExamples() {
  const folder = join(ROOT, 'examples')
  const examples = []
  for (const name of await readdir(folder)) {
    const file = (await readdir(join(folder, name)).catch(() => [])).find((one) =>
      one.endsWith('.aso.js')
    )
    if (file === undefined) continue
    const code = await readFile(join(folder, name, file), 'utf8')
    const [, about = ''] = (await readFile(join(folder, name, 'README.md'), 'utf8')).split(/\n\n/)
    examples.push({
      name,
      about: withoutLinks(about).replace(/[\s`_*]+/g, ' '),
      isOrdered: about.includes('ordered.md'),
      code
    })
  }
  return examples.sort((a, b) => a.code.length - b.code.length)
}

/** The functions of `comet`, with their types and comments. */
async function readComet() {
  const source = await readFile(join(ROOT, 'packages/ordered/aso/src/comet.ts'), 'utf8')
  const [, inner = ''] = /export interface Comet \{\n(.*?)\n\}/s.exec(source) ?? []
  const found = [...inner.matchAll(/(?:\/\*\*((?:(?!\*\/).)*)\*\/\s*)?^ {2}(\w+)(\([^\n]*)$/gms)]
  return found.map(([, about = '', name, type]) => ({
    name,
    type,
    about: about.replace(/\s+\*? ?/g, ' ').trim()
  }))
}

/**
 * Replaces the module that reads guest code (the code that runs inside the sandbox) from its folder
 * by one that contains that code.
 */
async function withGuestFiles({ path }: OnLoadArgs) {
  const files: Record<string, string> = {}
  for (const file of await readdir(dirname(path), { recursive: true }))
    if (file.endsWith('.js'))
      files[file.replaceAll(sep, '/')] = await readFile(join(dirname(path), file), 'utf8')
  return {
    contents: `const files = ${JSON.stringify(files)}\nexport const readGuestFile = (path) => files[path]`
  }
}

/** Replaces the module that reads the library of streams. */
async function withStreamsLibrary({ path }: OnLoadArgs) {
  const text = await readFile(createRequire(path).resolve('web-streams-polyfill'), 'utf8')
  return { contents: `export const readStreamsLibrary = () => ${JSON.stringify(text)}` }
}

/**
 * Puts the code that runs inside the sandbox into a bundle. The package's library is built with
 * this too.
 */
export function embedGuestCode(bundler: PluginBuild): void {
  bundler.onLoad({ filter: /[\\/]guest[\\/]files\.ts$/ }, withGuestFiles)
  bundler.onLoad({ filter: /[\\/]web[\\/]streams-library\.ts$/ }, withStreamsLibrary)
}

function inBrowser(bundler: PluginBuild): void {
  bundler.onResolve({ filter: /^(node:|\.\/)/ }, ({ path, importer }) => {
    const isOurs = path.startsWith('node:') || relative(ROOT, importer).startsWith('sandbox')
    const file = isOurs ? IN_BROWSER[path] : undefined
    return file === undefined ? undefined : { path: join(SOURCES, 'worker/node', file) }
  })
  embedGuestCode(bundler)
  // Topics are left out. The console does not use them, and they would bring libp2p's cryptography.
  bundler.onLoad({ filter: /[\\/]testing[\\/]src[\\/]topics\.ts$/ }, () => ({
    contents: 'export const testTopics = () => ({ end() {} })'
  }))
  // The simulated network needs little of the library, whose other parts have sockets and disks.
  const library = join(ROOT, 'packages/interfaces/library/src')
  bundler.onLoad({ filter: /[\\/]library[\\/]src[\\/](?:index|internal)\.ts$/ }, () => ({
    loader: 'ts',
    resolveDir: library,
    contents: OF_LIBRARY
  }))
}
