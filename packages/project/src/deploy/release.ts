// The steps of `halley deploy` that make a release (docs/build/pages.md). The page is uploaded before any class gets new code, and goes live
// after all have it. So a full disk changes nothing, and a new page never meets an old class.

import type { Terminal } from '@halley/shell'
import { ask, CliError, grouped, mayChange, plural, type Target } from '@halley/shell'
import type { ClassView, Release } from 'halley'
import type { Page } from './page.ts'

export const RELEASES_PATH = '/v1/releases'

/** Uploads in flight. */
const WIDTH = 4

/** Undefined if the node runs a version without releases. */
export async function releasesAt(target: Target): Promise<readonly Release[] | undefined> {
  try {
    return (await ask(target, { method: 'GET', path: RELEASES_PATH })).body.releases as Release[]
  } catch (error) {
    if (error instanceof CliError && error.code === 'ROUTE_UNKNOWN') return undefined
    throw error
  }
}

export function currentOf(releases: readonly Release[] = []): Release | undefined {
  return releases.findLast(({ isRolledBack }) => !isRolledBack)
}

export function ownerOf(releases: readonly Release[] = []): string | undefined {
  return releases.findLast(({ owner }) => owner !== undefined)?.owner
}

export async function upload(target: Target, { files, pieces }: Page, terminal: Terminal): Promise<void> {
  const post = (step: string, body: object) =>
    ask(target, { method: 'POST', path: `${RELEASES_PATH}/${step}`, body, isOneOfMany: true })
  const missing = (await post('missing', { page: files })).body.missing as string[]
  const { length } = missing
  const work = async (): Promise<void> => {
    for (let hash = missing.pop(); hash !== undefined; hash = missing.pop()) {
      terminal.status?.(
        `uploading the page: ${grouped(length - missing.length)} of ${plural(length, 'piece')}`
      )
      await post('pieces', { piece: pieces.get(hash)?.toString('base64') })
    }
  }
  try {
    await Promise.all(Array.from({ length: WIDTH }, work))
  } catch (error) {
    missing.length = 0
    if (!(error instanceof CliError)) throw error
    const message = `the page could not be uploaded, so nothing was deployed: ${error.message}`
    throw new CliError(error.code, message, error.details, error)
  } finally {
    terminal.status?.('')
  }
}

/** @param page undefined to keep the current one */
export async function addRelease(target: Target, classes: readonly string[], page?: Page): Promise<Release> {
  const body = { classes, page: page?.files }
  return (await ask(target, { method: 'POST', path: RELEASES_PATH, body })).body as unknown as Release
}

/**
 * Undefined unless these classes have the code of the release before the current one, which then has to be taken back too.
 * @param classes of two with one name, the first counts
 */
export async function earlierRelease(target: Target, classes: readonly ClassView[]) {
  const releases = (await releasesAt(target)) ?? []
  const [current, earlier] = releases.filter((one) => !one.isRolledBack).reverse()
  if (current === undefined || earlier === undefined) return undefined
  if (!(await mayChange(target, ownerOf(releases)))) return undefined
  const runs = (release: Release): boolean =>
    release.classes.every(
      ({ name, hash }) => classes.find((view) => view.name === name)?.versions.at(-1)?.hash === hash
    )
  return runs(current) || !runs(earlier)
    ? undefined
    : { hasOtherPage: current.page?.hash !== earlier.page?.hash }
}

export function showPage({ files, bytes }: Pick<NonNullable<Release['page']>, 'files' | 'bytes'>): string {
  return `${plural(files, 'file')}, ${grouped(Math.ceil(bytes / 1_000))} KB`
}
