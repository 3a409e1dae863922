// Joins the path that a handler chose to the URL of its destination. The result has to stay below
// that URL, also at a server that decodes or normalises paths in its own way. So whatever any
// server might read as a step upwards is refused, not repaired.
import { fullyDecoded } from '@halley/basics'
import { PATH_CHARACTERS } from '@halley/model'

/** Why the path is not allowed, if so. */
export function pathFault(path: string): string | undefined {
  if (path.length > PATH_CHARACTERS)
    return `the path of a webhook has at most ${PATH_CHARACTERS} characters`
  return escapeFault(path, 'a webhook')
}

function escapeFault(path: string, of: string): string | undefined {
  if (/[\p{Cc}#]/u.test(path))
    return `the path of ${of} has no control characters and no #; use encodeURIComponent`
  if (/^(\/\/|[a-z][\w+.-]*:\/)/i.test(path))
    return `the path of ${of} is relative to the URL of its destination, and cannot name a host`
  const text = fullyDecoded(path.replace(/\?.*/su, ''))
  const segments = text.normalize('NFKC').split(/[/\\]/)
  // Some servers ignore further dots and spaces after "..", and whatever follows a ";" or a null
  // byte.
  if (segments.some((segment) => /^\.\.[.\s]*([;?#\0]|$)/.test(segment)) || text.includes('\\'))
    return `the path of ${of} has no ".." and no backslash, not even percent-encoded`
  return undefined
}

/**
 * The URL to send to, or why the path is refused. The destination's own query comes first.
 * @param of 'a request' for a workflow's `fetch`, and absent for a webhook
 */
export function urlOf(destination: URL, path: string, of?: 'a request'): URL | string {
  // The path of a request is the rest of a URL, so a doubled slash could be read as a host only
  // directly after the origin.
  const fault =
    of === undefined
      ? pathFault(path)
      : escapeFault(destination.pathname === '/' ? path : path.replace(/^\/+/, '/'), of)
  if (fault !== undefined) return fault
  const [, below = '', query = ''] = /^\/?([^?]*)\??(.*)$/su.exec(path) ?? []
  const url = new URL(destination)
  if (below !== '') url.pathname = `${destination.pathname.replace(/\/$/, '')}/${below}`
  if ([...new URLSearchParams(query).keys()].some((name) => destination.searchParams.has(name)))
    return "the path sets a parameter that the destination's URL has already"
  url.search = [destination.search.slice(1), query].filter((part) => part !== '').join('&')
  return url
}
