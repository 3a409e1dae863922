// Keeps code out of the bundle that a node would load but never use. That saves a quarter of a node's memory.
//
// Plain JavaScript, so that any Node can run it, like bundle.js.
import { fileURLToPath } from 'node:url'

/** What replaces modules, by name. */
const MODULES = {
  // An `import` of node:http would load Node's client for `fetch` as well, for 12 MB.
  http: "module.exports = process.getBuiltinModule('node:http')",
  // Fastify loads HTTP/2 for servers that have it switched on.
  http2: `module.exports = new Proxy({}, {
    get: (_, name) => (name === '__esModule' ? undefined : process.getBuiltinModule('node:http2')[name])
  })`,
  // Fastify makes these for routes with schemas. The gateway checks what it gets by itself.
  '@fastify/ajv-compiler': unused('The gateway has no schemas'),
  '@fastify/fast-json-stringify-compiler': unused('The gateway has no schemas'),
  // Noise has these two in WebAssembly, for connections that do not bring their own ciphers as those of a node do.
  '@chainsafe/as-sha256': "exports.digest = (bytes) => require('@chainsafe/as-sha256').digest(bytes)",
  '@chainsafe/as-chacha20poly1305': `
    let made
    const cipher = () => {
      const { ChaCha20Poly1305, newInstance } = require('@chainsafe/as-chacha20poly1305')
      return (made ??= new ChaCha20Poly1305(newInstance()))
    }
    exports.newInstance = () => undefined
    exports.ChaCha20Poly1305 = class {
      seal(...all) { return cipher().seal(...all) }
      open(...all) { return cipher().open(...all) }
    }`
}

/** Texts that are replaced in the modules of a package. If a new version does not have them any more, the build fails. */
const TEXTS = [
  {
    // The tables of a language's order take 3 MB, and libp2p only wants some fixed order.
    file: /@libp2p[\\/]peer-store[\\/]dist[\\/]src[\\/]utils[\\/](?:to-peer-pb|dedupe-addresses)\.js$/,
    from: 'a.localeCompare(b)',
    to: '(a < b ? -1 : a > b ? 1 : 0)'
  }
]

/** @param {string} why */
function unused(why) {
  return `module.exports = () => () => { throw new Error('${why}') }`
}

/** @param {import('esbuild').PluginBuild} bundler */
export function spare(bundler) {
  const names = Object.keys(MODULES).join('|')
  bundler.onResolve({ filter: new RegExp(`^(node:)?(${names})$`) }, ({ path, namespace }) =>
    namespace === 'sparing' ? undefined : { path: path.replace('node:', ''), namespace: 'sparing' }
  )
  bundler.onLoad({ filter: /./, namespace: 'sparing' }, ({ path }) => ({
    contents: MODULES[path],
    resolveDir: fileURLToPath(new URL('.', import.meta.url))
  }))
}

/** @param {string} path @param {string} text of the module */
export function sparing(path, text) {
  const found = TEXTS.find(({ file }) => file.test(path))
  if (found === undefined) return text
  if (!text.includes(found.from)) throw new Error(`${path} has no ${found.from}`)
  return text.replaceAll(found.from, found.to)
}
