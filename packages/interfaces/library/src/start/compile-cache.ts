// Loads the code of a node through Node's compile cache, because libp2p consists of hundreds of
// modules.
import { constants, enableCompileCache, flushCompileCache } from 'node:module'
import { fileURLToPath } from 'node:url'

/** The start of a module's URL, if the module is part of an installed Halley. */
const INSTALLED = /^file:.*\/node_modules\/halley-dht\//

/**
 * Runs `load` with the cache in a folder of Halley's own. Node runs what it finds in the cache, and
 * its default folder is below /tmp, where another user could plant code. Ours is inside the
 * package, so only a user who could change Halley can write to it. A checkout and a program's
 * bundle have no such folder, and so no cache.
 *
 * Node ignores the call if the program has enabled or disabled the cache, or if the folder cannot
 * be written.
 */
export async function withCompileCache<Module>(load: () => Promise<Module>): Promise<Module> {
  const [installed] = INSTALLED.exec(import.meta.url) ?? []
  if (installed === undefined) return load()
  const { status } = enableCompileCache(fileURLToPath(`${installed}.cache`))
  const module = await load()
  // Node would save the cache at the exit, which a process that ends by a signal never reaches.
  if (status === constants.compileCacheStatus.ENABLED) flushCompileCache()
  return module
}
