// Sends the requests of `halley tracker` to a gateway. Paths are those below /v1/tracker.
import {
  type ApiRequest,
  ask,
  outputDrained,
  pagesOf,
  type Reply,
  type Target,
  withQuery
} from '@halley/cli-kit'

/** The longest page that a node gives. */
export const PAGE = 10_000
/** The timeout for a page, for which a node may have to read thousands of objects. */
export const LISTING_MS = 120_000

export async function request<Body = Reply['body']>(
  target: Target,
  { path, ...rest }: ApiRequest
): Promise<Body> {
  return (await ask<Body>(target, { ...rest, path: `/v1/tracker${path}` })).body
}

/** The pages of a listing, for as long as the output has a reader. */
export async function* pagesAt<Page extends { readonly next?: string }>(
  target: Target,
  path: string
): AsyncGenerator<Page> {
  const read = (after?: string) =>
    request<Page>(target, {
      method: 'GET',
      path: withQuery(path, { limit: PAGE, after }),
      isOneOfMany: true,
      silenceMs: LISTING_MS
    })
  for await (const page of pagesOf(read)) {
    yield page
    if (!(await outputDrained())) return
  }
}

/** The items of each page that has some. @param name the property that has the items */
export async function* itemsOf<T>(target: Target, path: string, name: string): AsyncGenerator<T[]> {
  for await (const { [name]: items = [] } of pagesAt<Record<string, T[]> & { next?: string }>(
    target,
    path
  ))
    if (items.length > 0) yield items
}
