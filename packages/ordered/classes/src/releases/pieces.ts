// Stores the pieces of pages (ordered/class-model/src/page.ts) as ordered values under their
// hashes, and removes those that no release uses.

import { eachOf } from '@halley/clock'
import { HalleyError, unlessUnmet } from '@halley/local-client'
import { RESERVED_PREFIX, sha256 } from '@halley/model'
import { type ClassParts, scan } from '../classes/parts.ts'

const FOLDER = `${RESERVED_PREFIX}page`
const PREFIX = `${FOLDER}/`

/**
 * An unused piece is kept for this long, because it may belong to a deploy that is still uploading.
 */
const UPLOAD_MS = 3_600_000

/** Requests in flight. */
const WIDTH = 16

export async function storePiece({ clients }: ClassParts, piece: Uint8Array): Promise<string> {
  const name = sha256(piece)
  await clients.ordered.put(PREFIX + name, { value: new Uint8Array(piece) })
  return name
}

/** @throws HalleyError RELEASE_UNKNOWN */
export async function readPiece({ clients }: ClassParts, name: string): Promise<Uint8Array> {
  const { value } = await clients.ordered.get(PREFIX + name)
  if (value instanceof Uint8Array && sha256(value) === name) return value
  throw new HalleyError(
    'RELEASE_UNKNOWN',
    `the cluster lacks the piece ${name} of a page; deploy it again`
  )
}

export async function absentPieces(
  { clients }: ClassParts,
  names: Iterable<string>
): Promise<string[]> {
  const absent: string[] = []
  await eachOf(names, { atOnce: WIDTH, onFailure: 'abandon' }, async (name) => {
    const { versions } = await clients.ordered.inspect(PREFIX + name)
    if (versions.length === 0) absent.push(name)
  })
  return absent
}

/**
 * Deletes the old pieces that are not in `used`. A concurrent deploy uploads such a piece again,
 * which makes the conditional deletion fail.
 */
export async function sweepPieces(
  { scanOrdered, clients, wall }: ClassParts,
  used: ReadonlySet<string>
) {
  for await (const { objects } of scan(scanOrdered, FOLDER)) {
    const unused = objects.filter(({ key }) => !used.has(key.slice(PREFIX.length)))
    await eachOf(unused, { atOnce: WIDTH, onFailure: 'continue' }, async ({ key }) => {
      const { versions, context } = await clients.ordered.inspect(key)
      if (versions.some(({ writtenAt }) => wall() - writtenAt > UPLOAD_MS))
        await unlessUnmet(clients.ordered.delete(key, { ifMatch: context }))
    })
  }
}
