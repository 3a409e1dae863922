// Computes the info-hashes of a `.torrent` file. They cover the original bytes of its `info`:
// clients accept files whose bencode is not canonical, and encoding those again would give another
// hash.
import { hash } from 'node:crypto'
import { MainlineError, rawEntries } from '@halley/mainline'
import { invalid } from '../errors.ts'
import { HASH_BYTES } from '../swarms.ts'

/**
 * The info-hashes that clients announce, in hex. A hybrid torrent has two (BEP 52).
 * @throws ModelError REQUEST_INVALID
 */
export function infoHashesOf(file: Uint8Array): string[] {
  const info = entriesOf(file).get('info')
  if (info === undefined) throw invalid('it has no "info"')
  const entries = entriesOf(info)
  // A Merkle torrent (BEP 30) has a root hash in place of the pieces.
  const isV1 = entries.has('pieces') || entries.has('root hash')
  const isV2 = entries.get('meta version')?.toString('latin1') === 'i2e'
  if (!isV1 && !isV2) throw invalid('its "info" is neither of version 1 nor of version 2')
  const algorithms = [...(isV1 ? ['sha1'] : []), ...(isV2 ? ['sha256'] : [])]
  return algorithms.map((algorithm) =>
    hash(algorithm, info, 'buffer').toString('hex', 0, HASH_BYTES)
  )
}

function entriesOf(bytes: Uint8Array): Map<string, Buffer> {
  try {
    return rawEntries(bytes)
  } catch (error) {
    throw error instanceof MainlineError ? invalid(error.message) : error
  }
}
