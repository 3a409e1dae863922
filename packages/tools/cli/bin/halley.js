#!/usr/bin/env node
// The launcher of the command: it finds the bundled program, and runs it with Node's compile cache.
//
// It is JavaScript, because Node strips no types below node_modules.
import './check-node.js'
import { outlivesTerminal } from './hang-up.js'

// Node's modules are fetched with `getBuiltinModule`. An import would load all that they export,
// which adds a third to Node's own start.
const { existsSync } = process.getBuiltinModule('node:fs')
const module = process.getBuiltinModule('node:module')
const { fileURLToPath } = process.getBuiltinModule('node:url')

// With a listener, SIGHUP no longer ends the process.
if (outlivesTerminal()) process.on('SIGHUP', () => {})

/** The commands of SHORT_COMMANDS in ../src/run.ts, which have a small bundle of their own. */
const SHORT =
  'get put set delete watch inspect logs source keys rows call query status health peers lookup hints ring groups'
const entry = SHORT.split(' ').includes(process.argv[2] ?? '') ? 'short.mjs' : 'main.mjs'

/** The compiled program. It exists only in the package `halley-dht`, not in a checkout. */
const BUILT = new URL(`../../../../program/${entry}`, import.meta.url)
const isPackage = existsSync(BUILT)

/**
 * The folder for compiled code and, in a checkout, for the bundles. It is inside Halley's own
 * folder, so only a user who could change Halley can plant code in it.
 */
const CACHE = fileURLToPath(
  new URL(
    isPackage ? '../../../../../.cache' : '../../../../node_modules/.cache/halley',
    import.meta.url
  )
)

// Worker threads and child processes find the folder in the environment. If it cannot be written,
// Node saves nothing and reports no error.
process.env.NODE_COMPILE_CACHE ??= CACHE
module.enableCompileCache(process.env.NODE_COMPILE_CACHE)

await import(isPackage ? BUILT.href : (await import('./cached-bundle.js')).programIn(CACHE, entry))
