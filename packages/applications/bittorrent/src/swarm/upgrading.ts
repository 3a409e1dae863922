// Gives deployed code to the objects of existing swarms. Each gets it with its next request, so
// nobody has to list the swarms. Without a secret only a swarm's creator may deploy to it, so the
// swarm keeps its code until that gateway serves it.
import { hash } from 'node:crypto'
import type { HalleyNode } from 'halley'
import { hasCode } from '../errors.ts'
import type { KeeperNode } from './keeper.ts'

/** @param report is told about an object that has kept its code, and continues with that */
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
      // The put that follows fails too if the swarm is new, and the keeper then creates it.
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
