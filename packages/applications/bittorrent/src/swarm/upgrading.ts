// Upgrades the objects of existing swarms to a newly deployed tracker object. It wraps the node for
// keeper.ts: each get and update is pinned to the hash of the new code, and after a mismatch the
// code is deployed and the request repeated. So nobody has to list the swarms.
//
// In a network without a secret, only the creator of an object may deploy to it. There a swarm
// keeps its old code until the gateway that created it serves it.
import { hash } from 'node:crypto'
import type { HalleyNode } from 'halley'
import { hasCode } from '../errors.ts'
import type { KeeperNode } from './keeper.ts'

/**
 * @param report is called when an object could not be upgraded, and so continues with its old code
 */
export function upgrading(
  node: HalleyNode,
  code: string,
  report: (line: string) => void
): KeeperNode {
  const pin = hash('sha256', code)
  const pinned = async <T>(key: string, request: (condition: { pin?: string }) => Promise<T>) => {
    try {
      return await request({ pin })
    } catch (error) {
      if (!hasCode(error, 'PIN_MISMATCH')) throw error
    }
    const why = await node.deploy(key, { code, update: true }).then(
      () => undefined,
      // NOT_FOUND means that the swarm is new, which is no failure to report. The request that
      // follows finds no object either, and the keeper creates one at its next put.
      (error: Error) => (hasCode(error, 'NOT_FOUND') ? undefined : error.message)
    )
    if (why !== undefined) report(`${key}: ${why}`)
    return request({})
  }
  return {
    coordinates: () => node.coordinates(),
    get: (key, options) =>
      options?.ownCopy
        ? node.get(key, options)
        : pinned(key, (more) => node.get(key, { ...options, ...more })),
    put: (key, options) =>
      options.update
        ? pinned(key, (more) => node.put(key, { ...options, ...more }))
        : node.put(key, options)
  }
}
