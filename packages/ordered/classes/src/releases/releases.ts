// The releases of a cluster's application (api.ts). Their list is one ordered value, so a page
// changes at all nodes at once. The list of a page's files is stored like a piece of a file
// (pieces.ts).
//
// A release records the code of each class:
//
//   { name: 'seats', hash: A, share: B, percent: 10 }
//
// A is the stable code, and B a canary, which 10 % of the instances get. Without a canary, the last
// two fields are absent. A deploy "widens" a canary if it gives B to more instances, or to all. A
// release is "in force" until it is rolled back, and the latest one in force is the current one. A
// class's `previous` is its code before its last deploy.

import { keptPages, PAGE_LIMITS, type PageFile, parsePageFiles } from '@halley/class-model'
import {
  checked,
  HalleyError,
  invalidRequest,
  OWNERSHIP,
  refuseUnknown,
  unlessFails,
  unlessUnmet
} from '@halley/local-client'
import { CodedError, isPlainObject, type Value } from '@halley/model'
import type { ClassView, Ownership } from '../classes/api.ts'
import type { NodeClasses } from '../classes/classes.ts'
import {
  checkCreator,
  creatorOfReleases,
  newOwner,
  ownedRelease,
  proofOf,
  RELEASES_KEY
} from '../classes/owners.ts'
import type { ClassParts } from '../classes/parts.ts'
import { type Running, runningOf } from '../classes/record.ts'
import type { Release, ReleaseOptions, Releases } from './api.ts'
import { absentPieces, readPiece, storePiece, sweepPieces } from './pieces.ts'

/** The code of one class in a release. */
type Code = Release['classes'][number]

/**
 * A release as it is stored. `isGuarded` is set if it has an owner. Nodes of the previous version
 * of Halley check the owner of the list that they store, and send its proof, only if that is set.
 */
type Stored = Release & { readonly isGuarded?: true }

const WHAT = 'the list of releases'

/** As many releases are kept as a class keeps versions. */
const KEPT = 10

/**
 * How long a page is kept after its release has left the list. An open tab may still need its
 * files, and ten deploys may take only minutes.
 */
const RETIRED_MS = 24 * 3_600_000
/** Limits the storage of such pages, and the lists that a request for a missing file searches. */
const MOST_RETIRED = 40

export function releasesOf(parts: ClassParts, nodeClasses: NodeClasses): Releases {
  const { api: classes, catalog } = nodeClasses
  const previousOf = (name: string) => catalog.records.get(name)?.previous
  const { ordered } = parts.clients

  async function read() {
    const { found, value, context } = await ordered.get(RELEASES_KEY)
    // An import may have set the value to anything.
    return {
      releases: Array.isArray(value) ? (value as unknown[]).filter(isRelease) : [],
      unchanged: found ? { ifMatch: context } : { ifAbsent: true }
    }
  }

  // Reading would create the Raft groups in a cluster that has none.
  const list = async () => ((await parts.hasGroups()) ? (await read()).releases.map(shown) : [])

  /** @throws HalleyError NOT_OWNER */
  async function checkMayChange(
    releases: readonly Release[],
    ownership?: Ownership
  ): Promise<void> {
    if (releases.length === 0) return
    const stored = parts.open && (await ordered.inspect(RELEASES_KEY)).versions[0]
    checkCreator(parts, WHAT, creatorOfReleases(releases, stored), ownership)
  }

  /** Returns the list before and after. `change` returns undefined to leave it as it is. */
  async function update(
    change: (releases: readonly Release[]) => readonly Release[] | undefined,
    ownership: Ownership = {}
  ) {
    for (;;) {
      const { releases: before, unchanged } = await read()
      const after = change(before)
      if (after === undefined) return { before, after: before }
      await checkMayChange(before, ownership)
      const proof = ownedRelease(before) && proofOf(parts, ownership)
      const write = ordered.put(
        RELEASES_KEY,
        { value: after as unknown as Value, ...unchanged },
        proof
      )
      if (await unlessUnmet(write)) return { before, after }
    }
  }

  async function files(page: string): Promise<PageFile[]> {
    return JSON.parse(Buffer.from(await readPiece(parts, page)).toString())
  }

  /** The pieces of these releases. A page whose list is lost has none. */
  async function usedBy(releases: readonly Release[]): Promise<Set<string>> {
    const used = new Set(keptPages(releases))
    for (const page of [...used]) {
      const all = (await unlessFails('RELEASE_UNKNOWN', files(page))) ?? []
      for (const piece of piecesOf(all)) used.add(piece)
    }
    return used
  }

  async function storePage(page: readonly PageFile[]): Promise<NonNullable<Release['page']>> {
    const all = checked(() => parsePageFiles(page))
    const [absent] = await absentPieces(parts, piecesOf(all))
    if (absent !== undefined) {
      const { path } = all.find((file) => file.pieces.includes(absent)) as PageFile
      throw invalidRequest(`the piece ${absent} of ${JSON.stringify(path)} was not uploaded`)
    }
    const hash = await storePiece(parts, Buffer.from(JSON.stringify(all)))
    return { hash, files: all.length, bytes: all.reduce((sum, one) => sum + one.bytes, 0) }
  }

  // Stores the page, and then changes the list in one conditional write:
  //   1. With `returnTo`, that release becomes the current one.
  //   2. If the current release has this code and page already, nothing is added.
  //   3. Otherwise the earlier releases are corrected for a later rollback, and the new one is
  //      appended.
  async function add(options: ReleaseOptions): Promise<Release> {
    refuseUnknown('releases.add', options, {
      ...OWNERSHIP,
      classes: true,
      page: true,
      returnTo: true
    })
    const { classes: names = [], page: given, returnTo, ...ownership } = options
    const deployed = (await classes.list()).filter(({ state }) => state !== 'removing')
    const unknown = names.find((name) => !deployed.some((view) => view.name === name))
    if (unknown !== undefined)
      throw new HalleyError('CLASS_UNKNOWN', `there is no class ${JSON.stringify(unknown)}`)
    const stored = given ? await storePage(given) : undefined
    const { before, after } = await update((found) => {
      const releases = returnTo === undefined ? found : returnedTo(found, returnTo)
      const current = releases.findLast(isInForce)
      const included = new Set([...names, ...(current?.classes ?? []).map(({ name }) => name)])
      const code = deployed.filter(({ name }) => included.has(name)).map(codeOf)
      const page = given === undefined ? current?.page : stored
      const contents = JSON.stringify([code, page?.hash])
      const isUnchanged =
        current !== undefined && JSON.stringify([current.classes, current.page?.hash]) === contents
      // No release is added then, and the list is written only if `returnTo` has changed it.
      if (isUnchanged) return releases === found ? undefined : releases
      const { owner } =
        releases.length === 0 ? newOwner(parts, ownership) : { ...ownedRelease(releases) }
      const number = (releases.at(-1)?.number ?? 0) + 1
      const earlier = beforeDeploy(withoutWidened(releases, code), deployed, code, previousOf)
      const followed = earlier.findLast(isInForce)
      return appended(earlier, {
        number,
        ...(followed && { follows: followed.number }),
        at: Math.round(parts.wall()),
        classes: code,
        changed: differing(code, followed),
        ...(page && { page }),
        ...(owner && { owner, isGuarded: true })
      })
    }, ownership)
    // The release that has just left the list keeps its pieces this once, because a concurrent
    // deploy may count on them.
    if (after !== before && keptPages(before).length > 0) void sweep([...before, ...after])
    return shown(after.findLast(isInForce) as Release)
  }

  async function sweep(releases: readonly Release[]): Promise<void> {
    try {
      await sweepPieces(parts, await usedBy(releases))
    } catch (error) {
      if (!(error instanceof CodedError)) throw error
      if (!parts.stopping.aborted)
        parts.warn(`the files of earlier pages stay until the next deploy: ${error.message}`)
    }
  }

  // Chooses the release to return to: the current one if classes were deployed since without a
  // release, and otherwise the previous one. Then checks all classes that differ, rolls them back,
  // and marks the current release as rolled back if it is left. The list changes last, so that the
  // same command completes a rollback that has failed halfway.
  async function rollback(ownership?: Ownership): ReturnType<Releases['rollback']> {
    const all = await list()
    await checkMayChange(all, ownership)
    const [current, previous] = all.filter(isInForce).reverse()
    const deployed = current === undefined ? [] : await classes.list()
    const later = current === undefined ? [] : deployedSince(current, deployed)
    const release = later.length > 0 ? current : previous
    if (current === undefined || release === undefined)
      throw new HalleyError(
        'RELEASE_UNKNOWN',
        'there is no earlier release to return to; "halley class rollback" takes back the deploy of one class'
      )
    const changed =
      later.length > 0 ? later : (current.changed ?? differing(current.classes, release))
    // One function for each class that has to go back. All classes are checked before any is
    // changed.
    const steps = release.classes.flatMap((code) => {
      const { name, hash, percent } = code
      if (!changed.includes(name)) return []
      const view = deployed.find((one) => one.name === name)
      const { versions = [], state } = view ?? {}
      const [stable, canary] = [hash, code.share].map((wanted) =>
        versions.findLast((one) => one.hash === wanted)
      )
      // The current release may name a canary that has since been paused or rolled back, because
      // only the next deploy corrects it (`beforeDeploy`). So its canary is restored only if the
      // class still had that canary before its last deploy.
      const hasCanary =
        canary && percent && (release !== current || previousOf(name)?.share === canary.hash)
      const runsAlready =
        view && (hasCanary ? isSameCode(code, codeOf(view)) : stable === versions.at(-1))
      if (runsAlready) return []
      checkCreator(parts, `the class ${name}`, view && catalog.records.get(name), ownership)
      if (stable === undefined || state === 'removing') {
        const message = `the cluster no longer has the code that ${name} had in release ${release.number}, so nothing was changed; deploy that code again`
        throw new HalleyError('CLASS_UNKNOWN', message)
      }
      return () =>
        hasCanary
          ? nodeClasses.restoreCanary(name, stable, canary.hash, percent, ownership)
          : classes.rollback(name, stable.version, ownership)
    })
    const views: ClassView[] = []
    for (const step of steps) views.push(await step())
    const marked = (one: Release): Release =>
      one.number === current.number ? { ...one, isRolledBack: true } : one
    if (release !== current) await update((releases) => releases.map(marked), ownership)
    return { release, classes: views }
  }

  return {
    list,
    add,
    rollback,
    files,
    async missing(page) {
      const wanted = piecesOf(checked(() => parsePageFiles(page)))
      // Only the pieces of a kept release count as present. Any other may be swept at any moment.
      const safe = wanted.intersection(await usedBy(await list()))
      return [...wanted.difference(safe), ...(await absentPieces(parts, safe))]
    },
    async upload(piece) {
      const [used, allowed] = [piece.length, PAGE_LIMITS.pieceBytes]
      if (used <= allowed) return storePiece(parts, piece)
      throw new HalleyError('VALUE_TOO_LARGE', `a piece has at most ${allowed} bytes`, {
        used,
        allowed
      })
    },
    async read(file) {
      const all: Uint8Array[] = []
      for (const piece of file.pieces) all.push(await readPiece(parts, piece))
      return Buffer.concat(all)
    }
  }
}

function shown({ isGuarded: _, ...release }: Stored): Release {
  return release
}

/**
 * The list with a new release. If the list is full, another one leaves it, and its page is retired.
 */
function appended(releases: readonly Release[], release: Stored): Release[] {
  // A release that was rolled back is the first to go, so that a series of failed attempts keeps
  // the last good release.
  const surplus =
    releases.length < KEPT ? undefined : (releases.find((one) => !isInForce(one)) ?? releases[0])
  const staying = releases
    .filter((one) => one !== surplus)
    .map(({ retiredPages: _, ...one }) => one)
  // `retiredPages` is normally on the latest release, but a stored list may have it on an earlier
  // one.
  const retired = releases.flatMap((one) => one.retiredPages ?? [])
  const leaving = surplus?.page?.hash
  const retiredPages = [
    ...(leaving === undefined ? [] : [{ hash: leaving, at: release.at }]),
    ...retired.filter(({ hash, at }) => hash !== leaving && release.at - at < RETIRED_MS)
  ].slice(0, MOST_RETIRED)
  return [...staying, { ...release, ...(retiredPages.length > 0 && { retiredPages }) }]
}

/**
 * The list without the canaries that this deploy widens. An operator who rolls this deploy back
 * wants to be rid of its code, so the rollback has to end the canary instead of returning to it. A
 * release that has only started such a canary is dropped.
 */
function withoutWidened(releases: readonly Release[], next: readonly Code[]): Release[] {
  // The canaries of the current release whose code `next` gives to more instances.
  const past = (releases.findLast(isInForce)?.classes ?? []).filter((code) =>
    next.some(
      (one) =>
        one.name === code.name && (one.share ?? one.hash) === code.share && hasGrown(code, one)
    )
  )
  const isPast = (code: Code): boolean => past.some((one) => isSameCode(one, code))
  const kept: Release[] = []
  for (const release of releases) {
    const classes = release.classes.map((one) =>
      isPast(one) ? { name: one.name, hash: one.hash } : one
    )
    const previous = kept.findLast(isInForce)
    // Without such a canary, the release may have the same code and page as the one before it. It
    // is then dropped, and passes its `retiredPages` to that one.
    const isEmptied =
      previous !== undefined &&
      release.classes.some(isPast) &&
      release.page?.hash === previous.page?.hash &&
      classes.every((code) => previous.classes.some((one) => isSameCode(one, code)))
    const { retiredPages } = release
    if (!isEmptied) kept.push({ ...release, classes })
    else if (retiredPages) kept[kept.indexOf(previous)] = { ...previous, retiredPages }
  }
  return kept
}

function hasGrown(
  { percent: before = 100 }: Code,
  { percent = 100 }: Pick<Code, 'percent'>
): boolean {
  return percent > before
}

/**
 * Corrects the current release to name the code that really ran just before this deploy, since a
 * rollback will restore that code. A class may have been rolled back by itself since, or may be in
 * no release yet.
 */
function beforeDeploy(
  releases: readonly Release[],
  deployed: readonly ClassView[],
  next: readonly Code[],
  previousOf: (name: string) => Running | undefined
): readonly Release[] {
  const current = releases.findLast(isInForce)
  if (current === undefined) return releases
  const formerCodeOf = (code: Code): Code[] => {
    const recorded = current.classes.find(({ name }) => name === code.name)
    if (recorded !== undefined && isSameCode(recorded, code)) return [recorded]
    const view = deployed.find(({ name }) => name === code.name) as ClassView
    // This deploy has not changed the class: its code comes from a rollback, or it is in no release
    // and was deployed before the current one.
    if (!isDeployedSince(view, recorded === undefined ? current.at : 0)) return [code]
    const previous = previousOf(code.name)
    if (previous !== undefined) return [{ name: code.name, ...previous }]
    // A stored record may lack `previous`. The former code is then that of the last earlier version
    // that reached all instances.
    const former = view.versions.slice(0, -1).findLast(({ percent }) => percent === undefined)
    return former === undefined
      ? recorded
        ? [recorded]
        : []
      : [{ name: code.name, hash: former.hash }]
  }
  return releases.map((one) =>
    one === current ? { ...one, classes: next.flatMap(formerCodeOf) } : one
  )
}

/**
 * The classes of a release that have got new code or a wider canary without a further release, as
 * through the library.
 */
function deployedSince({ classes, at }: Release, deployed: readonly ClassView[]): string[] {
  return classes.flatMap((code) => {
    const view = deployed.find(({ name }) => name === code.name)
    const latest = view?.versions.at(-1)?.hash
    if (view === undefined || latest === code.hash) return []
    return (latest === code.share ? hasGrown(code, view) : isDeployedSince(view, at))
      ? code.name
      : []
  })
}

/**
 * Whether the class's latest version was deployed at or after this time. A rollback of the class
 * does not count.
 */
function isDeployedSince({ versions }: ClassView, at: number): boolean {
  return (versions.at(-1)?.deployedAt ?? 0) >= at && !versions.at(-2)?.isRolledBack
}

/** The names of the classes whose code is not as in that release. */
function differing(classes: readonly Code[], release: Release | undefined): string[] {
  return classes.flatMap((code) =>
    release?.classes.some((one) => isSameCode(one, code)) ? [] : code.name
  )
}

function isSameCode(one: Code, other: Code): boolean {
  // A stored release may have a canary without its percentage.
  const isSameShare =
    one.share === other.share && (!one.percent || !other.percent || one.percent === other.percent)
  return one.name === other.name && one.hash === other.hash && isSameShare
}

function isInForce({ isRolledBack }: Release): boolean {
  return isRolledBack === undefined
}

/** The list with that release as the current one. @throws HalleyError RELEASE_UNKNOWN */
function returnedTo(releases: readonly Release[], number: number): Release[] {
  if (!releases.some((one) => one.number === number))
    throw new HalleyError('RELEASE_UNKNOWN', `there is no release ${number} to return to`)
  return releases.map((one) => {
    if (one.number < number) return one
    const { isRolledBack: _, ...inForce } = one
    return one.number === number ? inForce : { ...one, isRolledBack: true }
  })
}

function piecesOf(files: readonly PageFile[]): Set<string> {
  return new Set(files.flatMap(({ pieces }) => pieces))
}

function codeOf(view: ClassView): Code {
  return { name: view.name, ...runningOf(view) }
}

function isRelease(value: unknown): value is Release {
  return isPlainObject(value) && typeof value.number === 'number' && Array.isArray(value.classes)
}
