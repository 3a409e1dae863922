// Remembers when this node was out of touch with each node that it exchanges copies with. A home
// that lacks an old copy may have deleted the object, or may never have received it, and survey.ts
// needs to tell which.
//
// Example: A and B acknowledge a write during a partition, and are switched off for longer than the
// grace time. The homes on the other side have been up all along, and know nothing of the write.
// But A and B have not heard from them since before the write, so they keep their copies.

import { LruMap, type Millis } from '@halley/basics'
import { CLOCK_SKEW_MS, type Message, type NodeId, type Range } from '@halley/model'

/** A time without any message from a node, by the wall clock. */
type Silence = readonly [from: Millis, until: Millis]

interface Contact {
  readonly node: NodeId
  /**
   * Undefined if the node was up when this one stopped, and has not been heard since the restart.
   */
  heardAt: Millis | undefined
  isDown: boolean
  /** When it was first heard again after it was down. */
  backAt?: Millis | undefined
  /**
   * The node has handed over all its copies, and has not returned since. It counts as returned only
   * when it is heard after having been down, because a leaving node may still send messages.
   */
  hasLeft?: boolean | undefined
  /** The latest long silence that has ended. */
  silence: Silence | undefined
}

export interface StoredContacts {
  /** When this node began to record its contacts. */
  readonly since: Millis
  readonly nodes: readonly Readonly<Contact>[]
}

export interface ContactsInit {
  readonly graceMs: Millis
  readonly stored: StoredContacts | undefined
  readonly wall: () => Millis
  /** `stored` has changed in a way that a crash must not undo. */
  readonly changed: () => void
}

/**
 * Only these messages count as contact, because they show that copies pass between the two nodes.
 * Another request may arrive although nothing gets through in the other direction.
 */
const ABOUT_COPIES: ReadonlySet<Message['type']> = new Set(['write', 'stored', 'sums'])

/** The most nodes that are remembered. */
const CONTACTS = 256

/**
 * A silence is long if it lasts for this share of the grace time. After a shorter one, hints and
 * anti-entropy deliver the copies in time.
 */
const LONG_SHARE = 1 / 4

export class Contacts {
  readonly #init: ContactsInit
  #firstUsedAt: Millis | undefined
  readonly #contacts = new LruMap<NodeId, Contact>(CONTACTS)
  /**
   * The nodes that share keys with this one. Others may fill only half of the table, so that they
   * cannot push these out.
   */
  #homes = new Set<NodeId>()

  constructor(init: ContactsInit) {
    this.#init = init
    for (const contact of init.stored?.nodes ?? [])
      this.#contacts.set(contact.node, {
        ...contact,
        heardAt: contact.isDown ? contact.heardAt : undefined
      })
  }

  /** When this node started. It is set on first use, because the constructor has no clock yet. */
  get #startedAt(): Millis {
    this.#firstUsedAt ??= this.#init.wall()
    return this.#firstUsedAt
  }

  /**
   * When a node counts as last heard, if it was up when this node stopped and has not been heard
   * since. That is the time of this node's restart, or the stored `heardAt` if that is a little
   * later. `heard` stores such a time for a version that was written by a clock that is ahead.
   */
  #heardBeforeStart(node: NodeId): Millis {
    const storedAt = this.#init.stored?.nodes.find((contact) => contact.node === node)?.heardAt ?? 0
    const isPlausible = storedAt < this.#startedAt + CLOCK_SKEW_MS
    return isPlausible ? Math.max(storedAt, this.#startedAt) : this.#startedAt
  }

  get #since(): Millis {
    return this.#init.stored?.since ?? this.#startedAt
  }

  get stored(): StoredContacts {
    return {
      since: this.#since,
      nodes: Array.from(this.#contacts.values(), (contact) => ({ ...contact }))
    }
  }

  /**
   * Updates the set of nodes that share keys with this one.
   * @param ranges the keys that this node is a home of
   */
  rangesChanged(ranges: readonly Range[]): void {
    this.#homes = new Set(ranges.flatMap(({ homes }) => homes))
  }

  /** A message has arrived from the node. */
  heard(node: NodeId, message: Message): void {
    if (!ABOUT_COPIES.has(message.type)) return
    const before = this.#contacts.peek(node)
    if (before === undefined && !this.#homes.has(node) && this.#contacts.size >= CONTACTS / 2)
      return
    const now = this.#init.wall()
    let heardAt = Math.max(now, before?.heardAt ?? 0)
    // The node counts as heard no earlier than the write times of the versions that it sends. The
    // writer's clock may be ahead, and such a version must not seem to date from a later silence.
    if (message.type === 'write')
      for (const { writtenAt } of message.record.siblings)
        if (writtenAt < now + CLOCK_SKEW_MS) heardAt = Math.max(heardAt, writtenAt)
    // `hasLeft` is cleared only if the node has been down since it left.
    const hasLeft = before?.isDown === false ? before.hasLeft : undefined
    const backAt = before?.isDown ? now : before?.backAt
    this.#contacts.set(node, {
      node,
      heardAt,
      isDown: false,
      backAt,
      hasLeft,
      silence: this.#silenceOf(node)
    })
    // Only a new contact, or the return of one that was down, is stored at once.
    if (before?.isDown !== false) this.#init.changed()
  }

  down(node: NodeId): void {
    const contact = this.#contacts.peek(node)
    if (contact === undefined || contact.isDown) return
    contact.isDown = true
    contact.heardAt ??= this.#heardBeforeStart(node)
    this.#init.changed()
  }

  /**
   * Whether this node was out of touch with the other from before `time` until less than the grace
   * time ago.
   */
  wasApart(node: NodeId, time: Millis): boolean {
    const silence = this.#silenceOf(node)
    if (silence === undefined) return false
    const [from, until] = silence
    return from < time && time <= until && this.#init.wall() - until < this.#init.graceMs
  }

  /**
   * Whether the other node was new to this one: their latest long silence reaches back to when this
   * node began to record contacts.
   */
  isStranger(node: NodeId): boolean {
    return this.#silenceOf(node)?.[0] === this.#since
  }

  /** Whether this node has exchanged copies with another one that has not left. */
  get hasAny(): boolean {
    return [...this.#contacts.values()].some(({ hasLeft }) => !hasLeft)
  }

  /**
   * Whether a node that was last heard after `time` is away, or has been back for less than
   * `settleMs`.
   */
  hasLostAnySince(time: Millis, settleMs: Millis): boolean {
    const settled = this.#init.wall() - settleMs
    return this.#heardSince(time).some(
      ({ isDown, backAt }) => isDown || (backAt !== undefined && backAt > settled)
    )
  }

  /**
   * Whether the record of contacts is old enough to show every node that was lost after `time`.
   * Losses from before the grace time need not be covered, because such nodes count as gone for
   * good.
   */
  knowsLossesSince(time: Millis): boolean {
    return this.#since <= Math.max(time, this.#init.wall() - this.#init.graceMs)
  }

  /** The nodes that are down and were last heard after `time`, the most recently heard first. */
  downSince(time: Millis): NodeId[] {
    const down = this.#heardSince(time).filter(({ isDown }) => isDown)
    return down.sort((a, b) => (b.heardAt ?? 0) - (a.heardAt ?? 0)).map(({ node }) => node)
  }

  /**
   * The contacts that were last heard after `time`, and have not left. A node that has been silent
   * for the grace time counts as gone for good, and is left out.
   */
  #heardSince(time: Millis): Contact[] {
    const earliest = Math.max(time - CLOCK_SKEW_MS, this.#init.wall() - this.#init.graceMs)
    return [...this.#contacts.values()].filter(
      ({ hasLeft, heardAt = Number.POSITIVE_INFINITY }) => !hasLeft && heardAt > earliest
    )
  }

  /** The node has handed over its copies, and will not come back with others. */
  left(node: NodeId): void {
    const contact = this.#contacts.peek(node)
    if (contact !== undefined) contact.hasLeft = true
  }

  /**
   * The latest long silence, which may still last. A node that this one has never heard has been
   * silent all along.
   */
  #silenceOf(node: NodeId): Silence | undefined {
    const now = this.#init.wall()
    const contact = this.#contacts.peek(node)
    const heardAt =
      contact === undefined ? this.#since : (contact.heardAt ?? this.#heardBeforeStart(node))
    return now - heardAt > LONG_SHARE * this.#init.graceMs ? [heardAt, now] : contact?.silence
  }
}
