// createNode, the entry point of the library.
import type { ServiceMap } from '@halley/network'
import type { CreateNodeOptions } from '@halley/node'
import type { HalleyNode } from '../api/api.ts'
import { withCompileCache } from './compile-cache.ts'

/**
 * Starts a node and joins the network.
 * @throws HalleyError FOLDER_IN_USE, FOLDER_OF_ANOTHER_NODE, PORT_IN_USE, BAD_MULTIADDR,
 *   QUORUM_INVALID, PLACEMENT_INVALID, PLACEMENT_MISMATCH, NODE_EXPOSED, NODE_LEFT,
 *   IDENTITY_INVALID, SERVICE_FAILED, …
 */
export async function createNode<Services extends ServiceMap = ServiceMap>(
  options: CreateNodeOptions<Services> = {}
): Promise<HalleyNode<Services>> {
  // Loaded on demand, so that the cache comes before libp2p, and so that programs which use only
  // simulated nodes do not load the code of network and disk.
  const { assembleNode } = await withCompileCache(() => import('./assemble-node.ts'))
  // The node only passes the services on, so it need not know their types.
  return (await assembleNode(options as CreateNodeOptions)) as HalleyNode<Services>
}
