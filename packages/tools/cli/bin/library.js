// Bundles the library for the package: the modules of a node, and the libraries that they use.
//
// Node takes longer to find and link 900 modules than to run them, so they are joined into a few chunks. What is imported on demand stays in chunks
// of its own. A chunk reads no file beside it, so a program can bundle it again (docs/build/shipping.md): texts, the interpreter and the code of
// threads are embedded. The build fails if a module still refers to its own URL.
//
// The modules of a node that depend on libp2p are bundled a second time, without it (packages/interfaces/library/src/start/project-libp2p.ts).
//
// This is plain JavaScript, because npm also runs it on older versions of Node (build.js).
import { readFile } from 'node:fs/promises'
import { isBuiltin } from 'node:module'
import { dirname, join, relative, sep } from 'node:path'
import { fileURLToPath, pathToFileURL } from 'node:url'
import { build } from 'esbuild'
import { embedGuestCode } from '../../console/bin/build.js'
import { saveLicences } from './licences.js'

const CHECKOUT = fileURLToPath(new URL('../../../..', import.meta.url))

/** These load a native library or a program from their own packages. */
const NATIVE = ['esbuild', 'lmdb', 'udx-native']

/**
 * A program and its libp2p services need the node's own copy of these, for `instanceof`. The other libraries of libp2p recognise the objects of a second
 * copy. Sharing those of peer ids, addresses and streams too would add 200 modules to each start.
 */
const SHARED = /^(?:@libp2p\/interface|multiformats\/cid|uint8arraylist)$/

const ASSEMBLY = join(CHECKOUT, 'packages/interfaces/library/src/start/assemble-node.ts')
const LIBP2P = /^(?:libp2p$|@libp2p\/|@chainsafe\/libp2p-|@multiformats\/)/
/** Marks the second copy of a module. */
const ON_INSTALLED = '?on-installed-libp2p'

const TEXT_BESIDE = /readFileSync\(new URL\('([^']+)', import\.meta\.url\), 'utf8'\)/
const THREAD_BESIDE = /new Worker\(new URL\('([^']+)', import\.meta\.url\), \{/

/** @satisfies {import('esbuild').BuildOptions} */
const COMMON = {
  bundle: true,
  platform: 'node',
  target: 'node22.18',
  // V8 keeps the text of a module, at two bytes a character if only one comment has a character beyond Latin-1.
  minifyWhitespace: true,
  // Node prints the whole line in which an uncaught error was thrown.
  lineLimit: 160,
  legalComments: 'none',
  logLevel: 'error',
  // Otherwise `ws` looks for two optional native libraries with `require`, which an ES module lacks.
  define: { 'process.env.WS_NO_BUFFER_UTIL': 'true', 'process.env.WS_NO_UTF_8_VALIDATE': 'true' }
}

/**
 * @param {string[]} entries sources, from the checkout's root. Each becomes a module at the same path below `dist`
 * @param {string} dist
 * @param {Uint8Array} interpreter the metered binary of the sandbox
 */
export async function bundleLibrary(entries, dist, interpreter) {
  const dependents = await dependentsOfLibp2p()
  const { metafile } = await build({
    ...COMMON,
    entryPoints: [
      ...entries.map((entry) => join(CHECKOUT, entry)),
      { in: ON_INSTALLED, out: 'chunks/on-installed-libp2p' }
    ],
    outdir: dist,
    outbase: CHECKOUT,
    chunkNames: 'chunks/[name]-[hash]',
    splitting: true,
    metafile: true,
    format: 'esm',
    external: NATIVE,
    // Any use of it that is left is an error.
    supported: { 'import-meta': false },
    logOverride: { 'empty-import-meta': 'error' },
    plugins: [
      { name: 'on-installed', setup: (bundler) => copyDependents(bundler, dependents) },
      { name: 'shared', setup: leaveShared },
      { name: 'built-ins', setup: requireBuiltIns },
      {
        name: 'prefixes',
        setup: (bundler) => bundler.onLoad({ filter: /generated-prefix-list\.js$/ }, asJson)
      },
      { name: 'guest-code', setup: embedGuestCode },
      { name: 'interpreter', setup: (bundler) => embedInterpreter(bundler, interpreter) },
      { name: 'files', setup: (bundler) => bundler.onLoad({ filter: /\.ts$/ }, withFilesBeside) }
    ]
  })
  await saveLicences(join(dist, 'chunks'), Object.keys(metafile.inputs))
}

/** The paths of the assembly's sources that import libp2p, directly or through others. */
async function dependentsOfLibp2p() {
  /** @param {import('esbuild').PluginBuild} bundler */
  const leaveLibraries = (bundler) =>
    bundler.onResolve({ filter: /^[\w@]/ }, ({ path, kind }) =>
      kind === 'entry-point' || path.startsWith('@halley/') ? undefined : { external: true }
    )
  const { metafile } = await build({
    ...COMMON,
    entryPoints: [ASSEMBLY],
    absWorkingDir: CHECKOUT,
    format: 'esm',
    write: false,
    metafile: true,
    plugins: [{ name: 'libraries', setup: leaveLibraries }]
  })
  const sources = Object.entries(metafile.inputs)
  /** @param {(imported: string) => boolean} isWanted */
  const importersOf = (isWanted) =>
    sources.filter(([, { imports }]) => imports.some(({ path }) => isWanted(path))).map(([source]) => source)
  const found = new Set(importersOf((path) => LIBP2P.test(path)))
  // The loop also visits what it adds.
  for (const source of found)
    for (const importer of importersOf((path) => path === source)) found.add(importer)
  return new Set([...found].map((source) => join(CHECKOUT, source)))
}

/** Gives each dependent a second copy, which imports the installed libp2p. All other modules are shared. @param {import('esbuild').PluginBuild} bundler @param {Set<string>} dependents */
function copyDependents(bundler, dependents) {
  const copy = { suffix: ON_INSTALLED }
  bundler.onResolve({ filter: /./ }, async ({ path, resolveDir, kind, pluginData }) => {
    if (path === ON_INSTALLED) return { path: ASSEMBLY, ...copy }
    if (pluginData !== ON_INSTALLED) return undefined
    if (LIBP2P.test(path)) return { path, external: true }
    const found = await bundler.resolve(path, { resolveDir, kind })
    return dependents.has(found.path) ? { path: found.path, ...copy } : undefined
  })
  bundler.onLoad({ filter: /\.ts$/ }, async (module) =>
    module.suffix === ON_INSTALLED
      ? { ...(await withFilesBeside(module)), pluginData: ON_INSTALLED }
      : undefined
  )
}

/** Leaves the SHARED libraries outside. A module that needs another version of one, which is then installed beside it, gets that bundled. @param {import('esbuild').PluginBuild} bundler */
function leaveShared(bundler) {
  // For packages/dht/network/src/libp2p/address-formats.ts.
  bundler.onResolve({ filter: /^@multiformats\/multiaddr$/ }, ({ path, kind }) =>
    kind === 'dynamic-import' ? { path, external: true } : undefined
  )
  // `@libp2p/interface` exports all of this library, whose class is the base of the node and its services.
  bundler.onResolve({ filter: /^main-event$/ }, () => ({ path: '@libp2p/interface', external: true }))
  bundler.onResolve({ filter: SHARED }, async ({ path, resolveDir, kind, pluginData }) => {
    if (pluginData === SHARED) return undefined
    /** @param {string} folder */
    const foundFrom = async (folder) =>
      (await bundler.resolve(path, { resolveDir: folder, kind, pluginData: SHARED })).path
    return (await foundFrom(resolveDir)) === (await foundFrom(CHECKOUT))
      ? { path, external: true }
      : undefined
  })
}

/** CommonJS libraries call `require` for the modules of Node, and an ES module has no such function. @param {import('esbuild').PluginBuild} bundler */
function requireBuiltIns(bundler) {
  bundler.onResolve({ filter: /^[\w:/]+$/ }, ({ path, kind }) =>
    kind === 'require-call' && isBuiltin(path) ? { path, namespace: 'built-in' } : undefined
  )
  bundler.onLoad({ filter: /./, namespace: 'built-in' }, ({ path }) => ({
    contents: `module.exports = process.getBuiltinModule(${JSON.stringify(path)})`
  }))
}

/** kad-dht has a table of 32,768 numbers, which takes 2 MB less to parse as JSON than as code. @param {{ path: string }} module */
async function asJson({ path }) {
  const { default: table } = await import(pathToFileURL(path).href)
  return { contents: `export default JSON.parse('${JSON.stringify(table)}')` }
}

/** @param {import('esbuild').PluginBuild} bundler @param {Uint8Array} interpreter */
function embedInterpreter(bundler, interpreter) {
  bundler.onLoad({ filter: /[\\/]wasm[\\/]metered\.ts$/ }, () => ({
    contents: `export async function loadMetered() {
      return { module: new WebAssembly.Module(Buffer.from('${Buffer.from(interpreter).toString('base64')}', 'base64')) }
    }`
  }))
}

/**
 * Embeds the text that a module reads beside itself, or the code of the thread that it starts.
 * @param {{ path: string }} module
 * @returns {Promise<import('esbuild').OnLoadResult>}
 */
async function withFilesBeside({ path }) {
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
  return { contents, loader: 'ts' }
}

/** A script without imports. Its variables are local to a function, because a script's own would be global. @param {string} entry */
async function scriptOfThread(entry) {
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
