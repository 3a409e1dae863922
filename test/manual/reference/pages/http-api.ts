// Generates the reference of the HTTP API from the description that each route of the gateway
// carries. The manual has the routes that applications use. Those for operators, who usually reach
// them through commands, have a page beside the gateway.

import { posix } from 'node:path'
import { RIGHTS } from '../../../../packages/interfaces/gateway/src/access/tokens.ts'
import type { RouteDescription } from '../../../../packages/interfaces/gateway/src/routes/description.ts'
import type { Route } from '../gateway.ts'
import { MADE, sentence, table } from './markdown.ts'
import { ROOMS_ON_A_WEBSOCKET } from './room-protocol.ts'

const APPLICATION_ROUTES = 'docs/reference/http-api.md'
const OPERATOR_ROUTES = 'packages/interfaces/gateway/operator-api.md'

/**
 * A header or a query parameter that at least this many routes share is listed among the common
 * parameters.
 */
const COMMON_FROM = 8

/**
 * Matches a header that a route refuses. The page says that once for all routes
 * (`applicationPage`).
 */
const REFUSED_HEADER = /,header,Refused/

/**
 * @param lines the report's lines, which show what the routes accept and return
 * @returns the text of each page, by its path from the root of the repository
 * @throws Error if any of that is undocumented
 */
export function httpApiPages(
  routes: readonly Route[],
  lines: readonly string[]
): Map<string, string> {
  const described = routes.flatMap(({ method, path, about }) => {
    // HEAD is a GET without the body.
    if (method === 'HEAD') return []
    if (about === undefined)
      throw new Error(`${method} ${path} does not describe itself in its config`)
    // A class answers every method and subpath alike, as the description of its POST says.
    if (about.isForClass && (method !== 'POST' || path.endsWith('*'))) return []
    return about.isOrdered ? [] : [{ method, path, about }]
  })
  const missing = lines.flatMap((line) => undescribed(line, routes))
  if (missing.length > 0)
    throw new Error(
      `add to the description beside the route, in packages/interfaces/gateway/src: ${missing.join(', ')}`
    )
  const common = commonParameters(described)
  const forApplications = described.filter((route) => !isForOperators(route))
  return new Map([
    [APPLICATION_ROUTES, applicationPage(forApplications, common)],
    [OPERATOR_ROUTES, operatorPage(described.filter(isForOperators), common)]
  ])
}

function isForOperators({ about, path }: Described): boolean {
  return about.right === 'operate' || about.right === 'monitor' || path.startsWith('/console')
}

function applicationPage(
  routes: readonly Described[],
  common: ReadonlyMap<string, string[]>
): string {
  const operatorRoutes = posix.relative(posix.dirname(APPLICATION_ROUTES), OPERATOR_ROUTES)
  return `# HTTP API

${MADE}

This page has the routes that applications use. [Routes for operators](${operatorRoutes})
has those for deploys, listings, monitoring, backups and trackers.

A node serves HTTP/1.1 at the address that \`halley start --http\` names, \`127.0.0.1:7070\` by default. If it has
[tokens](../operate/security.md#tokens), send one as \`Authorization: Bearer TOKEN\`. The token must
have the scope that the route names, if any, or a later one in the order ${RIGHTS.map((right) => `\`${right}\``).join(', ')}.
The scopes \`call:CLASS\` and \`owned\` allow only the routes that name them.

- Each route under \`/v1/objects/{key}\` also exists under \`/v1/ordered/{key}\`, for ordered objects. There, responses have a
  \`revision\`, and there are no concurrent versions.
- In a path, \`{key}\` is the key of an object, and the other placeholders are names. A key or id is percent-encoded as UTF-8: \`a/b\` is \`a%2Fb\`.
- A value that JSON cannot express is written as an object with one property, such as \`{"$bytes": "aGk="}\`: see [values.md](../build/objects/values.md).
- A route under \`/v1\` refuses the parameters, properties and \`Halley-\` headers that are not listed here, so that a misspelt one is not ignored.
- Calls and runs refuse \`If-Match\` and \`If-None-Match\`: let the method check its condition.
- The routes of a run, except its watch, refuse \`Halley-Proof\`. A signed request calls a method of the run instead, such as \`/v1/classes/{workflow}/{id}/start\`.
- A route responds with status 200 unless it lists other statuses.
- Each path that takes GET also takes HEAD, except that of a watch.
- An error is \`{ "error": { "code": …, "message": … } }\`. [Error codes](errors.md) has the status and the meaning of each code. A route lists only the errors that are particular to it.

${contents(routes)}

## Common parameters

Below, a parameter or a response field is a property of the JSON body, unless it is marked as part of
the path, the query or the headers. One that several routes share is described once, and the other
routes link to it. These are the most common ones:

${[...common.values()].map(itemOf).join('\n')}

${routes.map((route) => section(route, routes, common)).join('\n\n')}

${ROOMS_ON_A_WEBSOCKET}
`
}

function operatorPage(routes: readonly Described[], common: ReadonlyMap<string, string[]>): string {
  const text = `# HTTP routes for operators

${MADE}

Except for the console's files, these routes need the scope \`monitor\` or \`operate\`. The \`halley\` commands and the console call them for you. The [HTTP API](http-api.md) has the
rules that all routes share, and the routes that applications use.

${overview(routes)}

${routes.map((route) => section(route, routes, common)).join('\n\n')}
`
  const ownAnchors = new Set(routes.map((route) => `#${idOf(route)}`))
  return text.replace(/(?<=\]\()[^):\s]+(?=\))/g, (link) =>
    ownAnchors.has(link) ? link : fromOperatorPage(link)
  )
}

/** Descriptions write their links as if they stood on the page for applications. */
function fromOperatorPage(link: string): string {
  const target = link.startsWith('#')
    ? APPLICATION_ROUTES + link
    : posix.join(posix.dirname(APPLICATION_ROUTES), link)
  return posix.relative(posix.dirname(OPERATOR_ROUTES), target)
}

/** A line for each kind of resource, such as objects or workflows. */
function contents(routes: readonly Described[]): string {
  const kinds = Map.groupBy(routes, ({ path }) => /^\/v1\/(\w+)\/:/.exec(path)?.[1] ?? 'others')
  return table(
    ['resource', 'routes'],
    [...kinds]
      .sort(([a], [b]) => Number(a === 'others') - Number(b === 'others'))
      .map(([kind, own]) => [kind, own.map(linkTo).join(', ')])
  )
}

function linkTo(route: Route): string {
  return `[\`${titleOf(route)}\`](#${idOf(route)})`
}

function scopeOf({ about }: Described): string {
  const scopes = [about.right, about.isForVisitors && 'call', about.isForOwnedKeys && 'owned']
  return scopes.filter(Boolean).join(' or ')
}

function overview(routes: readonly Described[]): string {
  return table(
    ['route', 'scope', 'what it does'],
    routes.map((route) => [linkTo(route), scopeOf(route), firstSentence(route.about.does)])
  )
}

type Described = Route & { readonly about: RouteDescription }

function titleOf({ method, path }: Route): string {
  return `${method} ${path.replace(/:(\w+)/g, '{$1}')}`
}

/** As GitHub makes it from the heading. */
function idOf(route: Route): string {
  return titleOf(route)
    .toLowerCase()
    .replace(/[^\w -]/g, '')
    .replaceAll(' ', '-')
}

function firstSentence(text: string): string {
  return text.split(/(?<=\.) (?=[A-Z`])/, 1)[0]!
}

function parametersOf({ about }: Described): string[][] {
  return [
    ...rows('path', about.path).filter(
      ([, , meaning = '']) => !/^Name of the \w+\.$/.test(meaning)
    ),
    ...rows('query', about.query),
    ...rows('header', about.headers).filter((row) => !REFUSED_HEADER.test(String(row))),
    ...rows('body', about.body)
  ]
}

function answersOf({ about }: Described): string[][] {
  const statuses = Object.entries(about.statuses ?? {}).map(([status, text]) => [
    `Status ${status}`,
    '',
    sentence(text)
  ])
  return [...statuses, ...rows('header', about.answerHeaders), ...rows('body', about.answer)]
}

/** The rows of the common parameters, by their text. */
function commonParameters(routes: readonly Described[]): Map<string, string[]> {
  const options = routes
    .flatMap(parametersOf)
    .filter(([, where]) => where === 'query' || where === 'header')
  const uses = [...Map.groupBy(options, String)]
  return new Map(
    uses.filter(([, all]) => all.length >= COMMON_FROM).map(([text, [row]]) => [text, row!])
  )
}

/**
 * Sorts rows into those that the route describes itself, and links to those that the page has
 * described earlier.
 */
function withoutRepeats(
  route: Described,
  routes: readonly Described[],
  rowsOf: (route: Described) => string[][],
  common: ReadonlyMap<string, unknown> = new Map()
): { own: string[][]; links: string[] } {
  const own: string[][] = []
  const links: string[] = []
  for (const row of rowsOf(route)) {
    const first = routes.find((other) => rowsOf(other).map(String).includes(String(row)))!
    if (common.has(String(row))) links.push(`[${row[0]}](#common-parameters)`)
    else if (first !== route && row[0] !== 'Status 200') links.push(`[${row[0]}](#${idOf(first)})`)
    else own.push(row)
  }
  return { own, links }
}

function section(
  route: Described,
  routes: readonly Described[],
  common: ReadonlyMap<string, unknown>
): string {
  const { does, errors = [], example = `http://127.0.0.1:7070${route.path}` } = route.about
  const parameters = withoutRepeats(route, routes, parametersOf, common)
  const answers = withoutRepeats(route, routes, answersOf)

  return [
    `## ${titleOf(route)}`,
    route.about.right === 'none' ? does : `${does} Scope: ${scopeOf(route)}.`,
    `\`\`\`\ncurl ${example}\n\`\`\``,
    ...list('Parameters', [
      ...parameters.own.map(itemOf),
      ...linksItem('Shared', parameters.links)
    ]),
    ...list('Response', [
      ...answers.own.map(itemOf),
      ...linksItem('Shared', answers.links),
      ...linksItem('Errors', errors.map(link))
    ])
  ].join('\n\n')
}

function list(title: string, items: readonly string[]): string[] {
  return items.length === 0 ? [] : [`**${title}**`, items.join('\n')]
}

function itemOf([name, where, meaning = '']: readonly string[]): string {
  const place = where === 'body' || where === '' ? '' : ` (${where})`
  return `- ${name}${place}: ${meaning.replace(/^`true`:/, 'If `true`,')}`
}

function linksItem(label: string, links: readonly string[]): string[] {
  return links.length === 0 ? [] : [`- ${label}: ${links.join(', ')}.`]
}

function rows(where: string, texts: Readonly<Record<string, string>> = {}): string[][] {
  return Object.entries(texts).map(([name, text]) => [`\`${name}\``, where, sentence(text)])
}

function link(code: string): string {
  return `[\`${code}\`](errors.md#${code})`
}

/** Whatever a line of the report mentions that the route's description lacks. */
function undescribed(line: string, routes: readonly Route[]): string[] {
  const [, method, path, kind = '', name = '', type] =
    /^route (\S+) (\S+) (header|answer) (\S+): (.*)$/.exec(line) ?? []
  const about = routes.find((route) => route.method === method && route.path === path)?.about
  if (about === undefined) return []
  const texts =
    kind === 'answer' ? about.answer : type === 'read' ? about.headers : about.answerHeaders
  const isKnown = Object.keys(texts ?? {}).some(
    (known) => known.toLowerCase() === name.toLowerCase()
  )
  return isKnown ? [] : [line]
}
