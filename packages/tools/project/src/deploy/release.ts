// The steps of `halley deploy` that make a release: the record of one deploy of an application,
// with its classes and its page (docs/build/pages.md). The page is uploaded before any class gets
// new code, and goes live after all have it. So a full disk changes nothing, and a new page never
// meets an old class.

import {
  ask,
  CliError,
  getJson,
  grouped,
  mayChange,
  plural,
  postJson,
  reworded,
  type Target,
  type Terminal,
  unless
} from '@halley/cli-kit'
import { eachOf } from '@halley/clock'
import type { ClassView, Release } from 'halley'
import type { Page } from './page.ts'

export const RELEASES_PATH = '/v1/releases'

/** Uploads in flight. */
const WIDTH = 4

export async function releasesAt(target: Target): Promise<readonly Release[]> {
  return (await getJson<{ releases: Release[] }>(target, RELEASES_PATH)).releases
}

export function currentOf(releases: readonly Release[]): Release | undefined {
  return releases.findLast(({ isRolledBack }) => !isRolledBack)
}

export function ownerOf(releases: readonly Release[]): string | undefined {
  return releases.findLast(({ owner }) => owner !== undefined)?.owner
}

/** Asks the node which pieces of the page's files the cluster lacks, and sends those. */
export async function upload(
  target: Target,
  { files, pieces }: Page,
  terminal: Terminal
): Promise<void> {
  const post = (step: string, body: object) =>
    ask(target, { method: 'POST', path: `${RELEASES_PATH}/${step}`, body, isOneOfMany: true })
  const missing = (await post('missing', { page: files })).body.missing as string[]
  try {
    await eachOf(missing.entries(), { atOnce: WIDTH, onFailure: 'abandon' }, ([at, hash]) => {
      terminal.status?.(
        `uploading the page: ${grouped(at + 1)} of ${plural(missing.length, 'piece')}`
      )
      return post('pieces', { piece: pieces.get(hash)?.toString('base64') })
    })
  } catch (error) {
    if (!(error instanceof CliError)) throw error
    throw reworded(
      error,
      `the page could not be uploaded, so nothing was deployed: ${error.message}`
    )
  } finally {
    terminal.status?.('')
  }
}

/**
 * Records a release, which makes its page live.
 * @param page undefined to keep the current page
 * @returns undefined if no page is given and the releases belong to another key
 */
export function addRelease(
  target: Target,
  classes: readonly string[],
  page?: Page
): Promise<Release | undefined> {
  const added = postJson<Release>(target, RELEASES_PATH, { classes, page: page?.files })
  // If the releases belong to another key, classes can still be deployed, but without a release.
  return page === undefined ? added.catch(unless('NOT_OWNER')) : added
}

export interface EarlierRelease {
  readonly number: number
  readonly hasOtherPage: boolean
}

/**
 * For `halley undo`: finds the release to return to. That is the latest one in which each of these
 * classes has the code that the undo brings back. Undefined if it is the current release, if there
 * is none, or if the releases belong to another key.
 * @param classes as the undo leaves them
 */
export async function earlierRelease(
  target: Target,
  classes: readonly ClassView[]
): Promise<EarlierRelease | undefined> {
  const releases = await releasesAt(target)
  const inForce = releases.filter((one) => !one.isRolledBack)
  const current = inForce.at(-1)
  if (current === undefined || !(await mayChange(target, ownerOf(releases)))) return undefined
  const hashIn = (release: Release, name: string) =>
    release.classes.find((one) => one.name === name)?.hash
  const named = classes.filter(({ name }) => hashIn(current, name) !== undefined)
  const fits = (release: Release): boolean =>
    named.every(
      ({ name, versions, stable }) =>
        hashIn(release, name) === versions.find(({ version }) => version === stable)?.hash
    )
  // The undo of an undo returns to a release that was rolled back.
  const earlier = inForce.findLast(fits) ?? releases.findLast(fits)
  if (earlier === undefined || earlier === current) return undefined
  const hasOtherPage = current.page?.hash !== earlier.page?.hash
  return { number: earlier.number, hasOtherPage }
}

/**
 * Serves the page of that release again. Classes keep the code that they have. Nothing happens if
 * the releases belong to another key.
 */
export async function returnToRelease(target: Target, { number }: EarlierRelease): Promise<void> {
  await postJson(target, `${RELEASES_PATH}?returnTo=${number}`, {}).catch(unless('NOT_OWNER'))
}

export function showPage({
  files,
  bytes
}: Pick<NonNullable<Release['page']>, 'files' | 'bytes'>): string {
  return `${plural(files, 'file')}, ${grouped(Math.ceil(bytes / 1_000))} KB`
}
