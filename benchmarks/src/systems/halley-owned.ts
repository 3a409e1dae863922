// Benchmark adapter for Halley's owned keys, as a library. All processes sign as the same user.
import { createUser, ownedKeys } from '@halley/client'
import { createNode } from 'halley'
import { createPairs } from './signer.ts'
import { absent, type Start } from './system.ts'

export const start: Start = async ({ bootstrap, data }) => {
  const node = await createNode({ data, bootstrap })
  const { publicKey, secretKey } = createPairs()('the owner')
  const user = await createUser(
    [publicKey, secretKey.subarray(0, 32)].map((part) => part.toString('base64url')).join('.')
  )
  const owned = ownedKeys(node, { user })
  return {
    addresses: node.addresses(),
    put: async (key, value) => void (await owned.put(`${user.id}/${key}`, value)),
    get: async (key) => {
      const { found, value } = await owned.get(`${user.id}/${key}`)
      if (!found) throw absent(key)
      return value
    },
    stop: () => node.stop()
  }
}
