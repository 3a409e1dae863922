// In an experiment with real nodes (run.ts), derives each node's peer id from the seed and the
// node's number, so that every process of a run knows all of them.
import { hash } from 'node:crypto'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import type { PrivateKey } from '@libp2p/interface'
import { peerIdFromPrivateKey, peerIdFromString } from '@libp2p/peer-id'

export interface Identity {
  readonly id: string
  readonly privateKey: PrivateKey
}

export async function identityOf(seed: number, node: number): Promise<Identity> {
  const secret = hash('sha256', `lab ${seed} node ${node}`, 'buffer')
  const privateKey = await generateKeyPairFromSeed('Ed25519', secret)
  return { id: peerIdFromPrivateKey(privateKey).toString(), privateKey }
}

/** The key to look up in order to find the node. */
export function keyOf(id: string): Uint8Array {
  return peerIdFromString(id).toMultihash().bytes
}

/** A key's position in the overlay. */
export function positionOf(key: Uint8Array | string): Buffer {
  return hash('sha256', key, 'buffer')
}
