// A torrent of one small file of random bytes.
import { createHash, randomBytes } from 'node:crypto'
import { encode } from '@halley/mainline'
import { sharedPrefixBits } from '@halley/membership'

export const PIECE_BYTES = 32_768
const PIECES = 8
/**
 * How many leading bits the info-hash shares with `near`. Only one random id in 4,096 shares as
 * many.
 */
const NEAR_BITS = 12

export interface Torrent {
  readonly name: string
  readonly content: Buffer
  readonly infoHash: Buffer
  readonly pieces: number
  /** The .torrent file. */
  readonly file: Buffer
}

/**
 * @param nodes HOST:PORT of the first DHT nodes. Some clients can only learn them from the torrent.
 * @param near the id of a DHT node that is to be among the nearest to the info-hash
 */
export function makeTorrent(
  name: string,
  nodes: readonly string[],
  announce: string | undefined,
  near?: Uint8Array
): Torrent {
  const content = randomBytes(PIECE_BYTES * PIECES)
  const hashes = Array.from({ length: PIECES }, (_, at) =>
    createHash('sha1')
      .update(content.subarray(at * PIECE_BYTES, (at + 1) * PIECE_BYTES))
      .digest()
  )
  const info = {
    length: content.length,
    name,
    'piece length': PIECE_BYTES,
    pieces: Buffer.concat(hashes),
    source: '0'
  }
  const infoHash = () => createHash('sha1').update(encode(info)).digest()
  for (let tries = 1; near && sharedPrefixBits(infoHash(), near) < NEAR_BITS; tries++)
    info.source = `${tries}`
  const endpoints = nodes.map((node) => [node.split(':')[0]!, Number(node.split(':')[1])])
  const file = encode({ announce, info, nodes: announce === undefined ? endpoints : undefined })
  return { name, content, infoHash: infoHash(), pieces: PIECES, file }
}
