// Writes and reads the headers that name a state of an object: its context (the versions that a get
// saw), its revision (if it is ordered), and the entity tags in ETag, If-Match and If-None-Match
// (RFC 9110, sections 8.8.3 and 13.1).
//
//   ETag: "AaqqqqqqqqqqAg.1b2c3d4e"        the context of the answer, which changes with each write
//                                          of the object
//   ETag: "AaqqqqqqqqqqAg.1b2c3d4e-2"      the same with two concurrent versions: the number
//                                          changes when one of them expires
//   If-None-Match: W/"x", "y"              a list of tags, or * for any object
//
// The quotes may be missing or of any kind, because people type tags by hand: some shells strip the
// quotes, and some editors replace them with curly ones. Accepting this is safe, because no context
// contains a quote or a comma.

export interface Tag {
  readonly text: string
  readonly weak: boolean
}

/** The tags in a header, or `*`, which stands for any object. */
export function parseTags(text: string): '*' | readonly Tag[] {
  const tags = [...text.matchAll(TAG)].flatMap(([, weak, quoted, bare = '']): Tag[] => {
    const tag = quoted ?? withoutQuotes(bare)
    return tag === '' && quoted === undefined ? [] : [{ text: tag, weak: weak !== undefined }]
  })
  return tags.some((tag) => tag.text === '*') ? '*' : tags
}

/**
 * The ETag of an answer, without quotes.
 * @param versions number of versions in the answer; 0 for a tag that must not match that of any get
 */
export function tagOf(context: string, versions = 1): string {
  return versions === 1 ? context : `${context}-${versions}`
}

/** The context that a tag was made from. */
export function contextOf({ text }: Tag): string {
  return text.replace(/-\d+$/, '')
}

/**
 * One tag of a list: an optional `W/`, then the text in quotes, or all text up to the next comma.
 */
const TAG = /(?:^|,)[\s,]*(W\/)?(?:"([^"]*)"(?=\s*(?:,|$))|([^,]*))/gi

const QUOTES = ' \t\\"\'`“”„‟‘’‚«»'

// A regular expression would take quadratic time on a long run of quotes.
function withoutQuotes(text: string): string {
  let [from, to] = [0, text.length]
  while (from < to && QUOTES.includes(text.charAt(from))) from++
  while (from < to && QUOTES.includes(text.charAt(to - 1))) to--
  return text.slice(from, to)
}

export const CONTEXT_HEADER = 'halley-context'

/** Identifies the state that an answer is about. Only ordered objects have a revision. */
export interface Versioned {
  readonly context: string
  readonly revision?: number | undefined
}

export function versionHeaders({ context, revision }: Versioned): Record<string, string> {
  return revision === undefined
    ? { [CONTEXT_HEADER]: context }
    : { [CONTEXT_HEADER]: context, 'halley-revision': String(revision) }
}
