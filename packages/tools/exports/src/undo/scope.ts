// Decides which objects an undo or a restore returns to their saved state. The undo of a deploy
// spares (leaves alone) the instances that never had its version: those outside a canary, those
// that a paused rollout has not reached, and those whose upgrade failed.
//
// A save is the export that a command takes before it changes something (saves.ts). `contents`
// describes its objects, `saved` is the class as it was then, and `now` the class in the cluster,
// if it still exists. `stable` is the version that instances get outside a canary, or while the
// rollout is paused.
//
// A spared instance keeps its state and its code, but not its version number: an undo deploys the
// earlier code again, as a new version for all instances. So this file compares the hashes of code.

import { checkComplete, instancePages, latestVersion, type Retries } from '@halley/cli-kit'
import { bareKey, isInShare, isOrdered } from '@halley/model'
import type { ClassView } from 'halley'
import { type Contents, classOf, markedKeyOf, targetsOf } from './classes.ts'

export interface Sparing {
  /**
   * Whether a deploy has made the save. For any other save, only instances in `before` are spared.
   */
  readonly isDeploy: boolean
  /**
   * The keys that an undo has spared before. Each undo notes them in two saves (bring-back.ts):
   * - In the save that it brings back, in case it is run again. By then its rollback has given all
   *   instances a new version, which hides what they had.
   * - In the save that it makes itself, so that undoing the undo leaves the same instances alone.
   */
  readonly before: ReadonlySet<string>
}

/**
 * What becomes of the instances of one class. The keys of ordered ones have their prefix
 * (`orderedKey`).
 */
export interface ClassScope {
  /** How many instances get their saved state. */
  readonly restored: number
  /** The instances that were created since the save. */
  readonly deleted: readonly string[]
  readonly spared: readonly string[]
  /** All instances that the class has now. */
  readonly existing: readonly string[]
  /** Whether the object with this key is an instance that goes back. */
  has(key: string): boolean
}

/**
 * Divides the instances of one class into those that go back and those that are spared.
 * @param sparing undefined to spare none
 */
export async function scopeOf(
  saved: ClassView,
  now: ClassView | undefined,
  contents: Contents,
  sparing: Sparing | undefined,
  retries: Retries
): Promise<ClassScope> {
  const { versions, isComplete } = await instancesOf(now, retries)
  const isSpared = (key: string): boolean => {
    if (now === undefined || sparing === undefined) return false
    if (!sparing.isDeploy) {
      // `before` has keys here only if an undo has made the save, and is now being undone. The
      // instances that it spared are spared again, unless a later deploy has brought them other
      // code than they have in the save. If the save lacks the instance, there is no `hash` to
      // compare with, and it stays spared.
      const hash = contents.hashOf.get(key)
      const isUntouched =
        hash === undefined || otherVersions(now, key, latestVersion(saved), hash).length === 0
      return sparing.before.has(key) && isUntouched
    }
    const version = versions.get(key)
    // Neither the save nor the listing has this key, but a call that is in flight may still create
    // the instance, and replace.ts deletes it then if `has` says so. If the rollout is paused, the
    // instance gets the code from before the deploy, so it is spared.
    if (version === undefined && !contents.keys.has(key) && now.isPaused) return true
    // "Other code" is any but that which the class gave out at the time of the save, outside a
    // canary (`targetsOf(saved)[0]`). `others` are the versions with such code that may have
    // reached this instance. They begin above the save's stable version, because a rollout that was
    // paused at that time may have continued since.
    const others = otherVersions(now, key, saved.stable, targetsOf(saved)[0]?.hash)
    // An instance that is gone is spared only if no other code can have reached it.
    if (version === undefined) return others.length === 0
    // An instance that an earlier attempt has spared stays spared, unless it now has other code.
    if (sparing.before.has(key)) return !others.includes(version)
    // An instance whose version is below all of `others` never had them. That is certain only if
    // all nodes answered, since a silent one may have a newer copy.
    return others.every((other) => isComplete && other > version)
  }
  const has = (key: string): boolean => isInstanceOf(saved, key) && !isSpared(key)
  const existing = [...versions.keys()]
  return {
    restored: contents.keys.values().reduce((sum, key) => sum + Number(has(key)), 0),
    deleted: existing.filter((key) => !contents.keys.has(key) && has(key)),
    spared: existing.filter(isSpared),
    existing,
    has
  }
}

/**
 * The versions above `after` that a rollout has brought to this key, or would have, and whose code
 * is not `hash`.
 */
function otherVersions(
  now: ClassView,
  key: string,
  after: number,
  hash: string | undefined
): number[] {
  const numbers = Array.from({ length: latestVersion(now) - after }, (_, at) => after + 1 + at)
  return numbers.filter((number) => {
    const version = now.versions.find((one) => one.version === number)
    // The catalog of classes no longer lists this version, so it may have had any code.
    if (version === undefined) return true
    const percent = number === latestVersion(now) ? now.percent : (version.percent ?? 100)
    return version.hash !== hash && isInShare(bareKey(key), percent)
  })
}

export function isInstanceOf({ name, ordered }: ClassView, key: string): boolean {
  return classOf(bareKey(key)) === name && isOrdered(key) === ordered
}

/** The version of each instance, by its key. */
export async function instancesOf(view: ClassView | undefined, retries: Retries) {
  const found = { versions: new Map<string, number>(), isComplete: true }
  if (view === undefined || view.state === 'removing') return found
  for await (const { instances, silent } of instancePages(retries, view.name)) {
    // For an ordered class, a node that does not answer is an error. For an always-writable one it
    // is not: its instances have copies at other nodes, and an undo has to work while one node is
    // down.
    if (view.ordered) checkComplete(silent)
    found.isComplete &&= silent.length === 0
    for (const { id, version } of instances)
      found.versions.set(markedKeyOf({ key: `${view.name}/${id}`, ordered: view.ordered }), version)
  }
  return found
}
