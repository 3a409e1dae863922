// The `_headers` file of a page, in the format of Netlify and Cloudflare Pages
// (docs/build/pages.md#headers). The deploy, the gateway and `halley dev` all read it here.
//
//   /assets/*                                  a path begins a rule
//     Cache-Control: max-age=31536000          sets a header
//     ! X-Frame-Options                        removes what the rules above have set

export const HEADERS_FILE = '_headers'

/** The number of rules is limited, because each request is compared with all of them. */
const MOST_RULES = 1_000
const LINE_LENGTH = 8_192

/**
 * These headers describe the connection or the bytes of one answer, which only the server knows.
 */
const RESERVED =
  /^(?:accept-ranges|connection|content-(?:encoding|length|range)|date|etag|keep-alive|location|trailer|transfer-encoding|upgrade)$/

/** Captures the host, if the line is a whole URL, and the path. */
const PATH_LINE = /^(?:https?:\/\/([^/\s]+)|(?=\/))(\S*)$/i
/** Captures the name in `! Name`, or the name and the value in `Name: value`. */
const HEADER_LINE = /^(?:!\s*([\w!#$%&'*+.^`|~-]+)|([\w!#$%&'*+.^`|~-]+)\s*:\s*(.*))$/s

interface Rule {
  /** Undefined for any host. */
  readonly host: string | undefined
  readonly path: RegExp
  /** Names are in lower case. A header without a value is removed. */
  readonly headers: { readonly name: string; readonly value: string | undefined }[]
}

export class HeaderRules {
  /** The lines that are in force. */
  readonly lines: string[] = []
  /** One message for each line that is ignored. */
  readonly problems: string[] = []
  readonly #rules: Rule[] = []

  constructor(text: string) {
    let rule: Rule | undefined
    for (const [at, untrimmed] of text.split(/\r\n?|\n/).entries()) {
      const line = untrimmed.trim()
      if (line === '' || line.startsWith('#')) continue
      // An unindented line that is no header counts as a mistyped path, so that the headers below
      // it do not join the rule above.
      const isPath =
        /^(?:\/|https?:\/\/)/i.test(line) || (line === untrimmed.trimEnd() && !/^!|:/.test(line))
      const parsed = isPath ? parsePath(line) : parseHeader(line)
      const ignore = (why: string) =>
        this.problems.push(`${HEADERS_FILE}:${at + 1} is ignored: ${why}`)
      if (isPath) rule = undefined
      if (typeof parsed === 'string') ignore(parsed)
      else if ('path' in parsed && this.#rules.length === MOST_RULES)
        ignore(`a page has at most ${MOST_RULES} rules`)
      else if ('path' in parsed) {
        rule = parsed
        this.#rules.push(rule)
        this.lines.push(line)
      } else if (rule === undefined) ignore('there is no valid path above it')
      else {
        rule.headers.push(parsed)
        this.lines.push(line)
      }
    }
  }

  /**
   * The headers of all rules that match, by their names in lower case. The values of a repeated
   * header are joined with commas.
   * @param paths under which the file is known, decoded and without their first slash
   * @param base of the page, such as `game/`. A rule may name a path with it or without it
   * @param host the request's Host header
   */
  headersFor(paths: readonly string[], base: string, host = ''): Record<string, string> {
    const hostname = host.toLowerCase().replace(/:\d+$/, '')
    const addresses = paths
      .map((path) => (path.startsWith(base) ? path.slice(base.length) : path))
      .flatMap((path) => [`/${path}`, `/${base}${path}`])
    const found = new Map<string, string>()
    for (const rule of this.#rules) {
      if ((rule.host ?? hostname) !== hostname || !addresses.some((one) => rule.path.test(one)))
        continue
      for (const { name, value } of rule.headers)
        if (value === undefined) found.delete(name)
        else if (found.get(name) !== value)
          found.set(name, found.has(name) ? `${found.get(name)}, ${value}` : value)
    }
    return Object.fromEntries(found)
  }
}

/** A rule without headers, or why the line is none. */
function parsePath(line: string): Rule | string {
  if (line.length > LINE_LENGTH) return `it has more than ${LINE_LENGTH} characters`
  const [, host, path] = PATH_LINE.exec(line) ?? []
  if (path === undefined) return 'a path begins with "/" and has no spaces, such as /assets/*'
  // With several wildcards, a long address could take seconds to match.
  if (path.split('*').length > 2) return 'a path has at most one "*"'
  // A placeholder such as `:id` matches one segment, and `*` matches any text.
  const segments = (path || '/')
    .split('/')
    .map((segment) =>
      /^:\w+$/.test(segment) ? '[^/]+' : segment.split('*').map(literal).join('.*')
    )
  return {
    host: host?.toLowerCase().replace(/:\d+$/, ''),
    path: new RegExp(`^${segments.join('/')}$`, 's'),
    headers: []
  }
}

/** The expression for exactly this part of a path, which may be written with percent-encoding. */
function literal(text: string): string {
  const decoded = text.replace(/(?:%[0-9a-f]{2})+/gi, (bytes) =>
    Buffer.from(bytes.replaceAll('%', ''), 'hex').toString()
  )
  return RegExp.escape(decoded.normalize())
}

/** A header, or why the line is none. */
function parseHeader(line: string): Rule['headers'][number] | string {
  if (line.length > LINE_LENGTH) return `it has more than ${LINE_LENGTH} characters`
  const [, removed, written = removed, value] = HEADER_LINE.exec(line) ?? []
  if (written === undefined)
    return 'a header is written on one line, such as "X-Frame-Options: DENY"'
  const name = written.toLowerCase()
  if (RESERVED.test(name)) return `only the node sets ${written}`
  // Netlify reads Basic-Auth as the page's password. Sent as a header, it would reveal that
  // password to every visitor.
  if (name === 'basic-auth') return 'a page cannot have a password, and is public'
  if (/[^\t -~]/.test(value ?? ''))
    return `the value of ${written} has a character that is not printable ASCII`
  return { name, value }
}
