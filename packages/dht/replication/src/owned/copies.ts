// Verifies the records of owned keys, whose entries are signed by their authors, where they enter
// this node. There are two such places, and every path leads through one of them:
//
//   replica/replica.ts   a write to the local copy: from a coordinator, a hint, read repair,
//                        anti-entropy, an import
//   rpc.ts               another node's answer to a read
//
// A write never merges version vectors, which anybody could forge. Its entries are joined with
// those of the copy (verifier.ts), and the result replaces the copy. A join may wait for a
// validator, so each key has one join at a time. Writes that arrive meanwhile share the next.

import { TransitMap } from '@halley/basics'
import { type Failure, type Key, type NodeId, type ObjectRecord, sameRecord } from '@halley/model'
import type { Change, Writer } from '../replica/copy.ts'
import type { Replica } from '../replica/replica.ts'
import type { OwnedRecords } from '../rpc.ts'
import { SUPERSEDED } from './put-checks.ts'
import type { EntryVerifier, Joined, Offer, Work } from './verifier.ts'

interface Write extends Offer {
  readonly change: Change
  readonly writer: Writer
}

const UNSIGNED: Failure = {
  code: 'SIGNATURE_INVALID',
  message: 'an owned key takes only signed entries; neither nodes nor handlers can write it'
}

export class OwnedCopies implements OwnedRecords {
  readonly #verifier: EntryVerifier
  readonly #replica: Pick<Replica, 'read' | 'write'>
  /** For each key with a join in progress, the writes that wait for the next one. */
  readonly #queues = new TransitMap<Key, Write[]>()

  constructor(verifier: EntryVerifier, replica: Pick<Replica, 'read' | 'write'>) {
    this.#verifier = verifier
    this.#replica = replica
  }

  received(
    from: NodeId,
    key: Key,
    record: ObjectRecord,
    done: (verified?: ObjectRecord) => void
  ): void {
    this.#verifier.run(this.#verifier.verify(key, record), { from }, (verified) => {
      if (!('code' in verified)) return done(verified)
      this.#verifier.report(key, from, verified)
      done()
    })
  }

  settle(key: Key, record: ObjectRecord, done: (settled: ObjectRecord | Failure) => void): void {
    this.#verifier.run(this.#verifier.settle(key, record), { from: undefined }, done)
  }

  write(key: Key, change: Change, writer: Writer): void {
    const { record, edits, local, from } = change
    const verifier = this.#verifier
    if (record === undefined || edits !== undefined || local !== undefined)
      return writer.refused(UNSIGNED)
    const refused = (failure: Failure): void => writer.refused(failure)
    const onCopy = (copy: { record: ObjectRecord }): void =>
      verifier.run(this.#offerOf(key, record, from, copy.record), { from }, (offer) => {
        if ('code' in offer) {
          verifier.report(key, from, offer)
          return refused(offer)
        }
        const queue = this.#queues.get(key)
        if (queue === undefined) this.#join(key, [{ ...offer, change, writer }])
        else queue.push({ ...offer, change, writer })
      })
    this.#replica.read(key, { onCopy, refused })
  }

  /**
   * The entries that a record offers to the copy. A record from this node itself may have several
   * versions, read from the homes, which are joined first.
   */
  *#offerOf(
    key: Key,
    record: ObjectRecord,
    from: NodeId | undefined,
    copy: ObjectRecord
  ): Work<Offer | Failure> {
    const offered = from === undefined ? yield* this.#verifier.settle(key, record) : record
    return yield* this.#verifier.sift(key, offered, copy)
  }

  /**
   * Joins the writes with the copy, and stores the result. When all are answered, the writes that
   * have queued up meanwhile begin the next join.
   */
  #join(key: Key, writes: readonly Write[]): void {
    const queue: Write[] = []
    this.#queues.set(key, queue)
    let pending = writes.length
    const ended = (): void => {
      if (--pending > 0) return
      if (queue.length > 0) this.#join(key, queue)
      else this.#queues.delete(key)
    }
    const refused = (failure: Failure): void => {
      for (const { writer } of writes) {
        writer.refused(failure)
        ended()
      }
    }
    const onCopy = ({ record }: { record: ObjectRecord }): void => {
      const incoming = writes.flatMap(({ entries }) => entries)
      const asker = { from: writes[0]?.change.from }
      this.#verifier.run(this.#verifier.join(key, record, incoming), asker, (joined) => {
        if ('code' in joined) return refused(joined)
        const isUnchanged = sameRecord(joined.record, record)
        for (const write of writes) this.#store(key, write, joined, isUnchanged, ended)
      })
    }
    this.#replica.read(key, { onCopy, refused })
  }

  // Superseded and revoked entries are left out, but the write is acknowledged: the copy has what
  // replaces them. An honest node that is behind sends such entries too, and would otherwise keep
  // trying. Only a lack of room fails the write, after the rest is stored.
  #store(
    key: Key,
    { entries, refusals: leftOut, change, writer }: Write,
    joined: Joined,
    isUnchanged: boolean,
    ended: () => void
  ): void {
    const { record: _, ...rest } = change
    const { from } = change
    const lost = entries.filter((entry) => !joined.kept.has(entry))
    const all = [
      ...leftOut,
      ...lost.map(({ signature }) => joined.dropped.get(signature) ?? SUPERSEDED)
    ]
    const full = all.find(({ code }) => code === 'RECORD_FULL')
    // The gravest reason is logged. Superseded entries are worth that only if the record has
    // brought nothing new.
    const refusal =
      full ?? all.find((one) => one !== SUPERSEDED) ?? (isUnchanged ? all[0] : undefined)
    if (refusal !== undefined && from !== undefined) this.#verifier.report(key, from, refusal)
    this.#replica.write(
      key,
      { ...rest, replacement: joined.record },
      {
        stored: (record, dots) => {
          if (full === undefined) writer.stored(record, dots)
          else writer.refused(full)
          ended()
        },
        refused: (failure) => {
          writer.refused(failure)
          ended()
        }
      }
    )
  }
}
