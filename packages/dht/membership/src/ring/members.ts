// The members of the ring that this node has heard of, with one record for each. Of two records of
// the same member, the later one wins. So the order in which records arrive makes no difference,
// nor does one that arrives twice.
//
// Two nodes find out where they differ by comparing 64 hashes, one for each group of members:
//
//   groups   0     1     2    …   63    SHA-256(id) decides to which group a member belongs
//   digest   a3…   00…   7f…      b1…   8 bytes each: the XOR of the hashes of the group's records
import {
  compareMembers,
  GOSSIP_DIGEST_BYTES,
  GOSSIP_GROUPS,
  MEMBERS,
  type Member,
  memberText,
  type NodeId,
  sha256
} from '@halley/model'

const GROUP_BYTES = GOSSIP_DIGEST_BYTES / GOSSIP_GROUPS

export class Members {
  readonly #members = new Map<NodeId, Member>()
  readonly #groups: Map<NodeId, Member>[] = Array.from({ length: GOSSIP_GROUPS }, () => new Map())
  readonly #digest = new Uint8Array(GOSSIP_DIGEST_BYTES)

  /**
   * Merges a record. Returns false if it is not newer than the known one, or if the member limit is
   * reached.
   */
  merge(member: Member): boolean {
    const known = this.#members.get(member.id)
    if (known === undefined && this.#members.size >= MEMBERS) return false
    if (known !== undefined && compareMembers(member, known) <= 0) return false
    const group = groupOf(member.id)
    if (known !== undefined) this.#toggle(group, known)
    this.#toggle(group, member)
    this.#members.set(member.id, member)
    this.#groups[group]?.set(member.id, member)
    return true
  }

  get(id: NodeId): Member | undefined {
    return this.#members.get(id)
  }

  /** All members, including those that have left, in the order in which this node heard of them. */
  all(): Member[] {
    return [...this.#members.values()]
  }

  joined(): Member[] {
    return this.all().filter(({ status }) => status === 'joined')
  }

  /**
   * The hashes of all groups, as a copy. They are equal at two nodes that have the same records.
   */
  digest(): Uint8Array {
    return this.#digest.slice()
  }

  /** Whether the group that `id` belongs to has the same hash in both digests. */
  agreesOn(id: NodeId, digest: Uint8Array): boolean {
    return sameGroup(this.#digest, digest, groupOf(id))
  }

  /** The members of all groups whose hash differs from that in `digest`. */
  differing(digest: Uint8Array): Member[] {
    return this.#groups.flatMap((group, at) =>
      sameGroup(this.#digest, digest, at) ? [] : [...group.values()]
    )
  }

  /** Adds the record to the group's hash, or removes it if it was added before. */
  #toggle(group: number, member: Member): void {
    const hash = sha256(memberText(member))
    for (let at = 0; at < GROUP_BYTES; at++) {
      const byte = group * GROUP_BYTES + at
      this.#digest[byte] =
        (this.#digest[byte] as number) ^ Number.parseInt(hash.slice(2 * at, 2 * at + 2), 16)
    }
  }
}

function groupOf(id: NodeId): number {
  return Number.parseInt(sha256(id).slice(0, 8), 16) % GOSSIP_GROUPS
}

function sameGroup(a: Uint8Array, b: Uint8Array, group: number): boolean {
  for (let at = group * GROUP_BYTES; at < (group + 1) * GROUP_BYTES; at++)
    if (a[at] !== b[at]) return false
  return true
}
