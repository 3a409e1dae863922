// Chooses between the package's own copy of libp2p and the installed one.
//
// The copy starts much faster, which matters to a visiting node. But a program that uses libp2p itself compares the node's peer ids and errors with its
// own, and may pin versions with `overrides`. So the package has the assembly of a node a second time, linked to the installed libraries
// (packages/tools/cli/bin/library.js), and uses that one whenever in doubt.
import { existsSync, readFileSync } from 'node:fs'
import type { CreateNodeOptions } from './options.ts'

/** Dependencies and overrides, as keys of package.json. */
const NAMES_HALLEY = /"halley-dht"\s*:/
const NAMES_LIBP2P = /"(?:[^"]*(?:libp2p|multiformats)[^"]*|overrides|resolutions)"\s*:/

/** Undefined in a checkout, which has only the installed libraries, and in a bundle of the format `cjs`. */
let entryUrl: string | undefined
/** Once a node has needed the installed libraries, the later ones use them too. */
let usesInstalled = false

/** Called by the package's entry, because no chunk knows its own URL. */
export function noteEntry(url: string | undefined): void {
  entryUrl = url
}

/** The URL of the module to load in place of assemble-node.ts, if any. A program's bundle lacks that module. */
export function assemblyForProject({
  visitor,
  privateKey,
  transports,
  services
}: CreateNodeOptions): string | undefined {
  if (entryUrl === undefined || !entryUrl.startsWith('file:')) return undefined
  const isPlainVisitor = visitor === true && (privateKey ?? transports ?? services) === undefined
  usesInstalled ||= !isPlainVisitor || !namesHalleyWithoutLibp2p(entryUrl)
  const assembly = new URL('chunks/on-installed-libp2p.js', entryUrl)
  return usesInstalled && existsSync(assembly) ? assembly.href : undefined
}

/** A package.json that does not name Halley is not the program's own: Halley came with a workspace or a library, which may use libp2p. */
function namesHalleyWithoutLibp2p(url: string): boolean {
  const projectEnd = url.indexOf('/node_modules/')
  if (projectEnd < 0) return false
  try {
    const manifest = readFileSync(new URL(`${url.slice(0, projectEnd)}/package.json`), 'utf8')
    return NAMES_HALLEY.test(manifest) && !NAMES_LIBP2P.test(manifest)
  } catch {
    // An image may have only `node_modules`, and Node's permissions may hide the file. The installed libraries suit every program.
    return false
  }
}
