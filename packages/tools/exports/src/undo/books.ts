// Decides what an undo does with waiting messages, so that none is lost or takes effect twice. The
// result is called the undo's books.
//
// An undo returns some objects to their state in a save (saves.ts). Those objects "go back", and
// the others "stay". A save is a consistent snapshot, so if both ends of a message go back, it is
// enough to store the message again. If only one end goes back, it matters what has become of the
// message since the save:
//
//   goes back    the message since     so
//   sender       still waits           it waits again
//   sender       was cancelled         it waits again. That is known if an import has noted it in
//                                      its save, or if no message has reached the receiver's class
//   sender       was answered          it returns with its answer, for onAnswer
//   receiver     took effect           it is delivered again, and the sender is not told
//
// Messages that were sent after the save cannot be handled like this, because only the classes at
// their ends are known. Those classes are the partners (partners.ts). Such a message cannot have
// mattered to an instance that has not changed. So this file also compares the partners' instances
// that stay with the save, and reports those that differ (`atRisk`).
//
// A key is "marked" if it has the prefix of ordered keys (`orderedKey`).
import { createHash, type Hash } from 'node:crypto'
import type { Retries } from '@halley/cli-kit'
import { bareKey, orderedKey } from '@halley/model'
import type { ExportedSend } from 'halley'
import { Collector } from '../export/collect.ts'
import { isRowsPart } from '../import/store-objects.ts'
import { classOf, type Exported, type Line, markedKeyOf } from './classes.ts'

export interface Books {
  /** The sends to store after the objects. */
  readonly sends: readonly ExportedSend[]
  /**
   * The marked keys that go back, and have sends in the cluster now. replace.ts erases those that
   * the save lacks, which also cancels the sends of a sender that was deleted.
   */
  readonly senders: readonly string[]
  /**
   * The marked keys of partners that stay, and may have exchanged messages with the others since
   * the save.
   */
  readonly atRisk: readonly string[]
  /** The marked keys of runs that go back, and have changed since the save. */
  readonly rewound: readonly string[]
}

/** The two sides of an undo: what goes back, and what stays. */
export interface Sides {
  /** Whether the object with this marked key goes back. */
  goesBack(key: string): boolean
  /** The workflows whose runs may go back. */
  readonly workflows: readonly string[]
  /**
   * The ordered classes that are not partners. No object that goes back has delivered a message to
   * them since the save.
   */
  readonly unreached?: readonly string[]
  /** The ids of the messages that an import has cancelled. */
  readonly cancelled?: ReadonlySet<string> | undefined
  /** The partners that have instances which stay. */
  readonly staying: readonly string[]
}

/**
 * The suffix for the id of a message that is delivered again. It needs a new id, because its sender
 * may still have the first message, with the answer.
 */
const AGAIN = '-again'

/**
 * Reads the save and the cluster, and compares them.
 * @param hasSenders whether instances of an ordered class go back. Otherwise the cluster is read
 *   only if a saved message has one end on each side
 */
export async function booksOf(
  lines: AsyncIterable<Line>,
  sides: Sides,
  hasSenders: boolean,
  retries: Retries
): Promise<Books> {
  const { stays, isRun, crosses } = rolesIn(sides)
  const isCompared = (key: string): boolean => stays(key) || isRun(key)
  const [saved, now] = [new Ledger(isCompared), new Ledger(isCompared)]
  for await (const line of lines) saved.addLine(line)
  if (hasSenders || saved.sends.values().some(crosses))
    await now.addCluster([...sides.staying, ...sides.workflows], retries)
  return compared(saved, now, sides)
}

/**
 * Predicates for the comparison. Their keys are not marked. `stays` holds only for the instances of
 * partners. `crosses` holds for a waiting message of which exactly one end goes back.
 */
function rolesIn(sides: Sides) {
  const goesBack = (key: string): boolean => sides.goesBack(orderedKey(key))
  return {
    goesBack,
    stays: (key: string) => sides.staying.includes(classOf(key)) && !goesBack(key),
    isRun: (key: string) => sides.workflows.includes(classOf(key)),
    crosses: (send: ExportedSend) => isInFlight(send) && goesBack(send.from) !== goesBack(send.to)
  }
}

/** Applies the table in the header to each saved send, and finds the partners that are at risk. */
export function compared(saved: Ledger, now: Ledger, sides: Sides): Books {
  const { goesBack, stays, isRun, crosses } = rolesIn(sides)
  const hasChanged = (key: string): boolean => saved.digests.get(key) !== now.digests.get(key)
  const waited = [...saved.sends.values()].filter(({ failure }) => failure === undefined)
  const sends = waited.flatMap((send) => {
    // A message that has left its outbox was either delivered or cancelled. It was cancelled if an
    // import has noted that, or if the counts of messages show that none has reached the receiver's
    // class. Those counts cover only senders that are instances.
    const isCancelled =
      goesBack(send.from) &&
      !now.sends.has(send.send) &&
      (sides.cancelled?.has(send.send) ||
        (send.isInstance && sides.unreached?.includes(classOf(send.to))))
    if (crosses(send) && !isCancelled)
      return settled(send, now.sends.get(send.send), goesBack(send.from))
    return goesBack(send.from) ? [send] : []
  })
  // A partner may have exchanged messages if it has changed, if a message has reached it since the
  // save, or if it has sent a new one.
  const arrived = waited.filter((send) => isInFlight(send) && !isInFlight(now.sends.get(send.send)))
  // A saved message that an earlier undo has stored again, with the suffix AGAIN, is not new.
  const sentSince = [...now.sends].flatMap(([id, send]) =>
    isInFlight(send) && !saved.sends.has(id.replace(AGAIN, '')) ? send : []
  )
  const keys = [...saved.digests.keys(), ...now.digests.keys()]
  const active = new Set([
    ...keys.filter(hasChanged),
    ...arrived.map(({ to }) => to),
    ...sentSince.map(({ from }) => from)
  ])
  const senders = new Set(Array.from(now.sends.values(), ({ from }) => from))
  return {
    sends,
    senders: [...senders].filter(goesBack).map(orderedKey),
    atRisk: [...active].filter(stays).map(orderedKey),
    rewound: [...now.digests.keys()]
      .filter((key) => isRun(key) && goesBack(key) && saved.digests.has(key) && hasChanged(key))
      .map(orderedKey)
  }
}

/** Whether the send is a message that has not reached its receiver. */
export function isInFlight(send: ExportedSend | undefined): boolean {
  return send?.kind === 'message' && send.answer === undefined && send.failure === undefined
}

/**
 * What to store for a message of which only one end goes back.
 * @param since the same message now. Undefined if it has left the outbox without a trace, which
 *   means that it took effect
 * @param isSender whether the sender goes back; otherwise the receiver does
 */
function settled(
  send: ExportedSend,
  since: ExportedSend | undefined,
  isSender: boolean
): ExportedSend[] {
  // It still waits. A sender that stays has it in its outbox already.
  if (isInFlight(since)) return isSender ? [send] : []
  // Otherwise it has ended: with an answer, with a failure, or without a trace, which is an empty
  // answer.
  const error = since?.failure && { code: since.failure.code, message: since.failure.message }
  const answer = since?.answer ?? (error ? { error } : {})
  if (isSender) return send.wantsAnswer ? [{ ...send, answer }] : []
  // The receiver goes back, and so forgets the message. It gets it again, unless it had failed.
  return answer.error
    ? []
    : [{ ...send, send: send.send.replace(AGAIN, '') + AGAIN, wantsAnswer: false }]
}

/**
 * What is compared of a save or of the cluster: all sends, and for each wanted ordered object a
 * digest of its state and rows. It is filled from the lines of an export.
 */
export class Ledger {
  /** By their ids, without the prefix that an export gives to those of failed sends. */
  readonly sends = new Map<string, ExportedSend>()
  readonly digests = new Map<string, string>()
  readonly #isWanted: (key: string) => boolean
  /** The running hashes of the objects whose rows have begun. */
  readonly #unfinished = new Map<string, Hash>()

  constructor(isWanted: (key: string) => boolean) {
    this.#isWanted = isWanted
  }

  addLine(line: Line): void {
    if ('object' in line) this.#add(line.object)
    else if ('send' in line) this.#add(line.send)
  }

  /**
   * Adds all present sends and the instances of these classes, by an export that is written
   * nowhere.
   */
  async addCluster(classes: readonly string[], retries: Retries): Promise<void> {
    const part = { has: () => true, classes }
    await new Collector(retries, true, part).collect({
      write: async (all) => all.forEach(this.#add)
    })
  }

  readonly #add = (line: object): void => {
    if ('send' in line)
      this.sends.set(String(line.send).replace(/^failed:/, ''), line as ExportedSend)
    if (!('ordered' in line)) return
    const key = bareKey(markedKeyOf(line))
    if (!this.#isWanted(key)) return
    const { value, rows } = line as Partial<Exported>
    const hash = this.#unfinished.get(key) ?? createHash('sha256')
    // The connections of a room are exported among the rows, but are no part of the state.
    // Malformed rows are for the node to refuse.
    for (const row of Array.isArray(rows) ? rows : [])
      if (row?.connection === undefined) hash.update(JSON.stringify(row))
    if (isRowsPart(line)) return void this.#unfinished.set(key, hash)
    this.#unfinished.delete(key)
    this.digests.set(key, hash.update(JSON.stringify(value ?? null)).digest('base64'))
  }
}
