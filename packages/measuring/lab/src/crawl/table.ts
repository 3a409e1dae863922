// Reads a whole routing table from a node that only answers with the few contacts nearest to a
// target.
//
// If the farthest contact of an answer shares d bits with the target, the answer has every contact
// that shares more. So the reader asks for each bucket, and then for each part of it that the
// answer has not covered. It needs to know the size of neither buckets nor answers.
import { sharedPrefixBits } from '@halley/membership'
import type { Contact, Failure, Link, Walker } from './walker.ts'

/** Limits for a node that invents contacts. */
const MAX_QUERIES = 512
const MAX_CONTACTS = 16_384

/** With a failure, the contacts are those received until then. */
export async function readRoutingTable(
  link: Link,
  positionOf: Walker['positionOf']
): Promise<{ readonly contacts: Contact[]; readonly failure?: Failure }> {
  const found = new Map<string, Contact>()
  const partial = ({ outcome, detail }: Failure) => ({
    contacts: [...found.values()],
    failure: { outcome, ...(detail && { detail }) }
  })
  const own = positionOf(link.id)
  // A region is the part of the key space with the first `bits` bits of `position`. The loop also
  // visits the regions that it adds.
  const regions = [{ position: own, bits: 8 * own.length }]
  for (const [queries, { position, bits }] of regions.entries()) {
    if (queries === MAX_QUERIES || found.size > MAX_CONTACTS)
      return partial({ outcome: 'TABLE_TOO_LARGE' })
    const answer = await link.nearest(position, bits)
    const named = Map.groupBy(answer.contacts ?? [], ({ id }) => id)
    named.delete(link.id)
    const before = found.size
    for (const [id, same] of named)
      found.set(id, { id, addresses: same.flatMap(({ addresses }) => addresses) })
    if ('outcome' in answer) return partial(answer)
    // An answer with at most one contact, which is known already, opens no further regions. The
    // only contact of a table is the nearest to every target, and would otherwise be followed to
    // its last bit.
    if (named.size < 2 && found.size === before) continue
    const shared = [...named.keys()]
      .map((id) => sharedPrefixBits(answer.target, positionOf(id)))
      .sort((a, b) => a - b)
    // The regions that the answer has not covered differ from its target first at the bits `from`
    // to `to`. The first answer, for the node's own position, shows how deep the buckets go. Its
    // median is used, because some implementations pad an answer with far contacts.
    const [from, to = 0] = queries === 0 ? [0, shared[(shared.length - 1) >> 1]] : [bits, shared[0]]
    for (let bit = from; bit <= to; bit++)
      regions.push({ position: flipped(answer.target, bit), bits: bit + 1 })
  }
  return { contacts: [...found.values()] }
}

function flipped(position: Uint8Array, bit: number): Uint8Array {
  return position.map((byte, at) => (at === bit >> 3 ? byte ^ (0x80 >> (bit & 7)) : byte))
}
