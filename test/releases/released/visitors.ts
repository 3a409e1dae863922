// Visitors of an archive's open network, with the identities that have announced themselves there.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { generateKeyPairFromSeed } from '@libp2p/crypto/keys'
import { createNode } from 'halley'
import { eventually } from '../../support/wait.ts'

type Visitor = Awaited<ReturnType<typeof createNode>>

export async function visit(address: string, name: string): Promise<Visitor> {
  const privateKey = await generateKeyPairFromSeed(
    'Ed25519',
    createHash('sha256').update(name).digest()
  )
  return createNode({
    privateKey,
    bootstrap: [address],
    visitor: true,
    contentRouting: true,
    workers: 0,
    log() {}
  })
}

/** Waits until the topic `chat` has exactly these peers. */
export function findsInChat(reader: Visitor, ids: readonly string[]): Promise<void> {
  return eventually(async () => {
    const found = await reader.topics.find('chat', { limit: Infinity })
    assert.deepEqual(found.map(({ id }) => id).sort(), ids.toSorted())
  })
}
