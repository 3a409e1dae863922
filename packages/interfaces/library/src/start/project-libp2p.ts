// Chooses between the package's own copy of libp2p and the installed one.
//
// The copy starts much faster. But a project that uses libp2p itself compares the node's peer ids and errors with its own, and may pin versions with
// `overrides`. So the package has the assembly of a node a second time, linked to the installed libraries (packages/tools/cli/bin/library.js).
import { existsSync, readFileSync } from 'node:fs'
import type { CreateNodeOptions } from './options.ts'

/** A dependency or an override, as a key of package.json. */
const NAMES_LIBP2P = /"(?:[^"]*(?:libp2p|multiformats)[^"]*|overrides|resolutions)"\s*:/

/** Undefined in a checkout, which has only the installed libraries, and in a bundle of the format `cjs`. */
let entryUrl: string | undefined
/** Once a node has needed the installed libraries, the later ones use them too. */
let usesLibp2p = false

/** Called by the package's entry, because no chunk knows its own URL. */
export function noteEntry(url: string | undefined): void {
  entryUrl = url
}

/** The URL of the module to load in place of assemble-node.ts, if any. A program's bundle lacks that module. */
export function assemblyForProject({
  privateKey,
  transports,
  services
}: CreateNodeOptions): string | undefined {
  if (entryUrl === undefined || !entryUrl.startsWith('file:')) return undefined
  usesLibp2p ||= (privateKey ?? transports ?? services) !== undefined || namesLibp2p(entryUrl)
  const assembly = new URL('chunks/on-installed-libp2p.js', entryUrl)
  return usesLibp2p && existsSync(assembly) ? assembly.href : undefined
}

/** Whether the project whose `node_modules` has the package names a library of libp2p, or overrides any. */
function namesLibp2p(url: string): boolean {
  const projectEnd = url.indexOf('/node_modules/')
  if (projectEnd < 0) return false
  try {
    return NAMES_LIBP2P.test(readFileSync(new URL(`${url.slice(0, projectEnd)}/package.json`), 'utf8'))
  } catch {
    // An image may have only `node_modules`, and Node's permissions may hide the file. The node works with either libp2p.
    return false
  }
}
