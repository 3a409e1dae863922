// Version vectors with dots (Preguiça et al., "Dotted Version Vectors", 2010; in the compact form
// of Riak). They tell which versions of an object supersede others, and which are concurrent.
//
// Each write is an event, in the paper's sense. Its name is a dot: the actor that wrote it, and a
// counter. A version vector has a counter for each actor, and knows all events of the actor up to
// that counter. A record consists of a vector and of siblings: the versions that nothing has
// superseded, each with its dot.
//
//   copy A: {a:1} [a1: x]        copy B, put without knowing x: {b:1} [b1: y]
//   merged: {a:1, b:1} [a1: x, b1: y]        two siblings; a put with this context supersedes both
//
// Merging. A sibling stays if both records have it, or if the other record does not know its dot.
// If the other record knows the dot and lacks the sibling, then the sibling was superseded.
//
// Counting. No dot may be used twice. So an actor must know all its earlier events on a key before
// it writes again. A disk that crashes or refuses a write may lose events that other nodes have
// already received, so the database continues under a new name after either.
//
// Epochs. An actor forgets its events if its copy of the key is dropped, or if its entry is pruned
// from the vector (pruning.ts). It must not continue under the same name then. With a counter that
// was used before, a new version would be taken for an old one. With a higher counter, the vector
// would claim to know the forgotten events, and versions that others still have would count as
// superseded. So the database continues under a new name: each copy has an epoch, which is higher
// than those of all earlier copies of the key, and each epoch has its own actor.
//
// Starts. A node may start on an old copy of its data folder: a restored backup, or the snapshot of
// a disk. It then knows neither its later events nor its later epochs, and nothing on its disk says
// so. So it writes under a new name after each start, as if its database were new. All names of a
// database share a suffix, so that it recognises its own later events when it receives them from
// other nodes.
import { sha256 } from './key.ts'

/**
 * A database that writes versions, or one of its epochs: 16 hex digits. A node whose disk was wiped
 * has a new actor.
 */
export type Actor = string

/** The name of one write event. */
export interface Dot {
  /** The id under which a node has written. A node may have several in its life. */
  readonly actor: Actor
  /** Tells the writes of that actor apart. A later write has a higher counter. */
  readonly counter: number
}

/** For each actor, the counter up to which all its events are known. */
export type VersionVector = Readonly<Record<Actor, number>>

/**
 * For each actor of a vector, when one of its versions was written or superseded last, in seconds
 * since 1970. Without a time: long ago.
 */
export type EntryTimes = Readonly<Record<Actor, number>>

export const EMPTY_VECTOR: VersionVector = Object.freeze({})

/**
 * The actor name that a database writes under until its node stops. `start` is random, and new at
 * each start.
 */
export function actorOfStart(database: Actor, start: number): Actor {
  return derived(database, `${database} ${start}`)
}

/**
 * The actor of a copy: the database's own name in the first epoch, and a name derived from it in
 * later ones.
 */
export function actorOf(database: Actor, epoch: number): Actor {
  return epoch === 0 ? database : derived(database, `${database}/${epoch}`)
}

/**
 * The digits in which the names of one database differ. The other six are those of the database.
 */
const OWN_DIGITS = 10

function derived(database: Actor, text: string): Actor {
  return sha256(text).slice(0, OWN_DIGITS) + database.slice(OWN_DIGITS)
}

/** The digits that all names of the actor's database have. */
export function databaseOf(actor: Actor): string {
  return actor.slice(OWN_DIGITS)
}

/**
 * Whether both are names of one database. For one pair of databases in 16 million, this is true by
 * chance.
 */
export function sameDatabase(a: Actor, b: Actor): boolean {
  return a.endsWith(databaseOf(b))
}

/** Whether `vector` knows the event `dot`. */
export function covers(vector: VersionVector, dot: Dot): boolean {
  return dot.counter <= (vector[dot.actor] ?? 0)
}

/** Whether `a` knows every event that `b` knows. */
export function descends(a: VersionVector, b: VersionVector): boolean {
  for (const actor in b) if ((a[actor] ?? 0) < (b[actor] as number)) return false
  return true
}

/**
 * The union of the events that the vectors know: for each actor the higher number. So it also joins
 * EntryTimes, which `descends` compares.
 */
export function join(a: VersionVector, b: VersionVector): VersionVector {
  if (descends(a, b)) return a
  const joined: Record<Actor, number> = { ...a }
  for (const actor in b) joined[actor] = Math.max(joined[actor] ?? 0, b[actor] as number)
  return joined
}

/** The vector with one more event, and with all earlier events of its actor. */
export function withDot(vector: VersionVector, dot: Dot): VersionVector {
  // V8 takes a slow path for a computed name in a literal.
  const extended: Record<Actor, number> = { ...vector }
  extended[dot.actor] = Math.max(vector[dot.actor] ?? 0, dot.counter)
  return extended
}

export function sameDot(a: Dot, b: Dot): boolean {
  return a.counter === b.counter && a.actor === b.actor
}

export function includesDot(dots: readonly Dot[], dot: Dot): boolean {
  for (const one of dots) if (sameDot(one, dot)) return true
  return false
}

/**
 * An order of all dots, to sort siblings and to choose one of several equal ones. It says nothing
 * about time.
 */
export function compareDots(a: Dot, b: Dot): number {
  if (a.counter !== b.counter) return a.counter - b.counter
  return a.actor < b.actor ? -1 : a.actor > b.actor ? 1 : 0
}

/** A dot in readable form, such as `a1b2c3d4:7`, with the actor's name shortened. */
export function showDot(dot: Dot): string {
  return `${dot.actor.slice(0, 8)}:${dot.counter}`
}
