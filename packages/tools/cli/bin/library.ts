// Bundles the library for the package: the modules of a node, and the libraries that they use
// except libp2p.
//
// Node takes longer to find and link modules than to run them, so they are joined into a few
// chunks. What is imported on demand stays in chunks of its own. A chunk reads no file beside it,
// so a program can bundle it again (docs/build/shipping.md): texts, the interpreter and the code of
// threads are embedded. The build fails if a source still refers to its own URL.
import { readFile } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import { dirname, join, relative, sep } from 'node:path'
import { fileURLToPath } from 'node:url'
import {
  type BuildOptions,
  build,
  type OnLoadArgs,
  type OnLoadResult,
  type PluginBuild
} from 'esbuild'
import { embedGuestCode } from '../../console/bin/build.ts'
import { saveLicences } from './licences.ts'

const CHECKOUT = fileURLToPath(new URL('../../../..', import.meta.url))

/** These load a native library or a program from their own packages. */
const NATIVE = ['esbuild', 'lmdb', 'udx-native']

/**
 * libp2p, and the libraries that it loads anyway. They stay outside, so that a program and its node
 * have the same classes, and the program's `overrides` apply to both.
 */
const LIBP2P =
  /^(?:(?:libp2p|multiformats|uint8arraylist)(?:$|\/)|@(?:libp2p|chainsafe|multiformats|noble)\/)/

/**
 * The one libp2p package that is bundled. Its dependency calls `require`, which would fail in a
 * program's bundle. The peer ids and addresses that it reports come from the installed libraries.
 */
const MDNS = '@libp2p/mdns'

/** The only module that may use `import.meta.url`, because it works wherever its file is. */
const COMPILE_CACHE = join(CHECKOUT, 'packages/interfaces/library/src/start/compile-cache.ts')
const OWN_PLACE = /\bimport\.meta\.(?:url|dirname|filename|resolve)\b/

const TEXT_BESIDE = /readFileSync\(new URL\('([^']+)', import\.meta\.url\), 'utf8'\)/
const THREAD_BESIDE = /new Worker\(new URL\('([^']+)', import\.meta\.url\), \{/

const COMMON = {
  bundle: true,
  platform: 'node',
  target: 'node26',
  // This also removes the comments. V8 keeps the text of a module in memory, and needs two bytes
  // for each character if even one comment has a character beyond Latin-1.
  minifyWhitespace: true,
  // Node prints the whole line in which an uncaught error was thrown.
  lineLimit: 160,
  legalComments: 'none',
  logLevel: 'error',
  // Otherwise `ws` looks for two optional native libraries with `require`, which an ES module
  // lacks.
  define: { 'process.env.WS_NO_BUFFER_UTIL': 'true', 'process.env.WS_NO_UTF_8_VALIDATE': 'true' }
} satisfies BuildOptions

/**
 * @param entries sources, from the checkout's root. Each becomes a module at the same path below
 *   `dist`
 * @param interpreter the metered binary of the sandbox
 */
export async function bundleLibrary(
  entries: string[],
  dist: string,
  interpreter: Uint8Array
): Promise<void> {
  const { metafile } = await build({
    ...COMMON,
    entryPoints: entries.map((entry) => join(CHECKOUT, entry)),
    outdir: dist,
    outbase: CHECKOUT,
    chunkNames: 'chunks/[name]-[hash]',
    splitting: true,
    metafile: true,
    format: 'esm',
    external: NATIVE,
    plugins: [
      { name: 'libp2p', setup: leaveLibp2p },
      { name: 'built-ins', setup: requireBuiltIns },
      { name: 'guest-code', setup: embedGuestCode },
      { name: 'interpreter', setup: (bundler) => embedInterpreter(bundler, interpreter) },
      { name: 'files', setup: (bundler) => bundler.onLoad({ filter: /\.ts$/ }, withFilesBeside) }
    ]
  })
  await saveLicences(join(dist, 'chunks'), Object.keys(metafile.inputs))
}

function leaveLibp2p(bundler: PluginBuild): void {
  bundler.onResolve({ filter: LIBP2P }, ({ path }) =>
    path === MDNS ? undefined : { path, external: true }
  )
}

/**
 * CommonJS libraries call `require` for the modules of Node, and an ES module has no such function.
 */
function requireBuiltIns(bundler: PluginBuild): void {
  bundler.onResolve({ filter: /^[\w:/]+$/ }, ({ path, kind }) =>
    kind === 'require-call' && isBuiltin(path) ? { path, namespace: 'built-in' } : undefined
  )
  bundler.onLoad({ filter: /./, namespace: 'built-in' }, ({ path }) => ({
    contents: `module.exports = process.getBuiltinModule(${JSON.stringify(path)})`
  }))
}

function embedInterpreter(bundler: PluginBuild, interpreter: Uint8Array): void {
  bundler.onLoad({ filter: /[\\/]wasm[\\/]metered\.ts$/ }, () => ({
    contents: `export async function loadMetered() {
      return { module: new WebAssembly.Module(Uint8Array.fromBase64('${interpreter.toBase64()}')) }
    }`
  }))
}

/** Embeds the text that a module reads beside itself, or the code of the thread that it starts. */
async function withFilesBeside({ path }: OnLoadArgs): Promise<OnLoadResult> {
  let contents = await readFile(path, 'utf8')
  const [, text] = TEXT_BESIDE.exec(contents) ?? []
  if (text !== undefined) {
    const literal = JSON.stringify(await readFile(join(dirname(path), text), 'utf8'))
    contents = contents.replace(TEXT_BESIDE, () => literal)
  }
  const [, thread] = THREAD_BESIDE.exec(contents) ?? []
  if (thread !== undefined) {
    const literal = JSON.stringify(await scriptOfThread(join(dirname(path), thread)))
    contents = contents.replace(THREAD_BESIDE, () => `new Worker(${literal}, { eval: true,`)
  }
  if (OWN_PLACE.test(contents) && path !== COMPILE_CACHE)
    throw new Error(`${path} refers to its own URL, which is another one in a bundle`)
  return { contents, loader: 'ts' }
}

/**
 * A script without imports. Its variables are local to a function, because a script's own would be
 * global.
 */
async function scriptOfThread(entry: string): Promise<string> {
  const { outputFiles } = await build({
    ...COMMON,
    entryPoints: [entry],
    write: false,
    format: 'cjs',
    logOverride: { 'empty-import-meta': 'error' },
    plugins: [{ name: 'guest-code', setup: embedGuestCode }]
  })
  const name = relative(CHECKOUT, entry).split(sep).join('/')
  return `((require) => { 'use strict'\n${outputFiles[0]?.text}})(process.getBuiltinModule)\n//# sourceURL=halley-dht/${name}`
}
