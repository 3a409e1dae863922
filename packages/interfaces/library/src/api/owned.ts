// `node.owned`: reads and writes the signed entries of owned keys (docs/build/owned.md). The node
// verifies them. Signing and encrypting need a user's secrets, so they are left to
// packages/interfaces/client/src/owned.

import type { OptionNames } from '@halley/basics/spelling'
import type { Asked, Client, Counters, OwnedEntries, OwnedOptions } from '@halley/local-client'
import { checked, errorOf, HalleyError, refuseUnknown } from '@halley/local-client'
import {
  type ClientRequest,
  DECODER,
  decodeEntries,
  decoderOf,
  encodeValue,
  isOwned,
  type Key,
  ownedKey,
  PLAIN_VALUE_BYTES,
  parseKey,
  type SignedEntry
} from '@halley/model'

const OPTIONS: OptionNames<OwnedOptions> = { address: true, signal: true }

export function ownedEntries(
  node: Asked,
  client: Client,
  self: string,
  counters: Pick<Counters, 'add'>
): OwnedEntries {
  const ask = async (
    request: ClientRequest,
    { address, signal }: OwnedOptions
  ): Promise<SignedEntry[]> => {
    counters.add(request.op === 'get' ? 'gets' : 'puts')
    const caller = { id: self, ...(address && { address }) }
    const response = await node.request(request, caller, undefined, undefined, signal)
    if (!response.ok) {
      counters.add('failures')
      throw errorOf(response.failure)
    }
    // The caller gets copies, because the node trusts the entries that it has verified.
    if ('entries' in response && response.entries)
      return response.entries.map((entry) => ({ ...entry }))
    // If the answer has no decoded entries, they are read from the state of the object.
    const state = response.op === 'get' ? response.replies[0]?.value : undefined
    return (state && decodeEntries(request.key, state)) ?? []
  }
  return {
    read: async (key, options = {}) => {
      refuseUnknown('owned.read', options, { ...OPTIONS, everyHome: true })
      return ask(
        { op: 'get', key: keyOf(key), ...(options.everyHome && { everyHome: true }) },
        options
      )
    },
    write: async (key, entries, options = {}) => {
      refuseUnknown('owned.write', options, OPTIONS)
      const value = checked(() => encodeValue(entries, 'the entries', PLAIN_VALUE_BYTES))
      return ask({ op: 'put', key: keyOf(key), value }, options)
    },
    watch: (key, options = {}) => {
      refuseUnknown('owned.watch', options, OPTIONS)
      const { address, signal } = options
      const decoding = { [DECODER]: decoderOf(options) }
      return client.watch(keyOf(key), {
        ...decoding,
        ...(address && { address }),
        ...(signal && { signal })
      })
    }
  }
}

function keyOf(given: string): Key {
  const key = checked(() => parseKey(ownedKey(given)))
  if (isOwned(key)) return key
  throw new HalleyError('KEY_INVALID', 'an owned key is the id of its owner, a slash, and a name')
}
