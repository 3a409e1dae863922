// Generates docs/reference/http-api.md from the description that each route of the gateway carries.

import { RIGHTS } from '../../../packages/interfaces/gateway/src/admission/tokens.ts'
import { STATUSES } from '../../../packages/interfaces/gateway/src/errors/statuses.ts'
import {
  ERRORS_OF,
  type RouteDescription
} from '../../../packages/interfaces/gateway/src/routes/description.ts'
import type { Route } from '../gateway.ts'
import { anchor, MADE, sentence, table } from './markdown.ts'
import { ROOMS_ON_A_WEBSOCKET } from './room-protocol.ts'

const PARAMETERS = ['parameter', 'in', 'meaning']

const ANSWERS = ['answer', 'in', 'meaning']

/** A parameter or a part of an answer that so many routes share is described only once. */
const COMMON_FROM = 3

/**
 * @param lines the report's lines, which show what the routes accept and return
 * @throws Error if any of that, or an error code, is undocumented
 */
export function httpApiPage(routes: readonly Route[], lines: readonly string[]): string {
  const described = routes.flatMap(({ method, path, about }) => {
    // HEAD is a GET without the body.
    if (method === 'HEAD') return []
    if (about === undefined) throw new Error(`${method} ${path} does not describe itself in its config`)
    // A class answers every method and subpath alike, as the description of its POST says.
    if (about.isForClass && (method !== 'POST' || path.endsWith('*'))) return []
    return about.isOrdered ? [] : [{ method, path, about }]
  })
  const missing = [...lines.flatMap((line) => undescribed(line, routes)), ...unexplainedCodes(described)]
  if (missing.length > 0)
    throw new Error(
      `add to the description beside the route, in packages/interfaces/gateway/src: ${missing.join(', ')}`
    )
  const common = {
    parameters: commonRows(described.flatMap(parametersOf)),
    answers: commonRows(described.flatMap(answersOf))
  }
  return `# HTTP API

${MADE}

A node serves HTTP/1.1 at the address that \`halley start --http\` names, \`127.0.0.1:7070\` by default. If it has
[tokens](../operate/security.md#tokens), send one as \`Authorization: Bearer TOKEN\`. The token must have the scope of the route, or a later one in
the order ${RIGHTS.map((right) => `\`${right}\``).join(', ')}. The scope \`call:CLASS\` allows only the routes that name it.

- Each route under \`/v1/objects/{key}\` also exists under \`/v1/ordered/{key}\`, for ordered objects. There, answers have a
  \`revision\`, there are no concurrent versions, and the errors of [an ordered object](#${groupId('an ordered object')}) may occur.
- A key or id in a path is percent-encoded as UTF-8: \`a/b\` is \`a%2Fb\`.
- A value that JSON cannot express is written as an object with one property, such as \`{"$bytes": "aGk="}\`: see [values.md](../build/objects/values.md).
- A route that takes parameters refuses those that are not listed here, so that no misspelt one is ignored.
- A route answers with status 200 unless it lists other statuses.
- Each path that takes GET also takes HEAD, except that of a watch.
- An error is \`{ "error": { "code": …, "message": … } }\`: see [Errors](#errors).

${table(
  ['route', 'scope', 'what it does'],
  described.map((route) => [
    `[\`${titleOf(route)}\`](#${idOf(route)})`,
    route.about.right +
      (route.about.isForVisitors ? ', or call' : '') +
      (route.about.isForOwnedKeys ? ', or owned' : ''),
    firstSentence(route.about.does)
  ])
)}

## Common parameters

Each route says which of these it takes, apart from those in its path.

${table(PARAMETERS, [...common.parameters.values()])}

## Common answers

Each route says which of these headers and properties its answer has.

${table(ANSWERS, [...common.answers.values()])}

${described.map((route) => section(route, common)).join('\n\n')}

${ROOMS_ON_A_WEBSOCKET}

## Errors

[errors.md](errors.md) explains each code: what happened, what to do, and whether a retry helps. A route may return the errors that it lists,
and those of any request.

${table(
  ['errors of', 'codes'],
  Object.entries(ERRORS_OF).map(([group, codes]) => [`${anchor(groupId(group))}${group}`, linked(codes)])
)}
`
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

function parametersOf({ path, about }: Described): string[][] {
  return [
    ...rows('path', path.includes(':key') ? { key: 'name of the object' } : about.path),
    ...rows('query', about.query),
    ...rows('header', about.headers),
    ...rows('body', about.body)
  ]
}

function answersOf({ about }: Described): string[][] {
  return [...rows('header', about.answerHeaders), ...rows('body', about.answer)]
}

/** Rows by their text. */
type CommonRows = ReadonlyMap<string, string[]>

/** Routes refer to a common row by its name alone. So of several meanings of one name, only the most frequent one is common. */
function commonRows(all: readonly string[][]): CommonRows {
  const common = [...Map.groupBy(all, ([name]) => name).values()].flatMap((namesakes) => {
    const [uses = []] = [...Map.groupBy(namesakes, String).values()].sort((a, b) => b.length - a.length)
    return uses.length >= COMMON_FROM ? uses.slice(0, 1) : []
  })
  return new Map(common.sort().map((row) => [String(row), row]))
}

/** A table of a route's own rows, and a line that names its common ones. */
function listing(
  head: readonly string[],
  all: readonly string[][],
  common: CommonRows,
  link: string
): string[] {
  const own = all.filter((row) => !common.has(String(row)))
  const shared = all.filter((row) => common.has(String(row)) && row[1] !== 'path')
  return [
    ...(own.length === 0 ? [] : [table(head, own)]),
    ...(shared.length === 0 ? [] : [`${link}: ${shared.map(([name]) => name).join(', ')}.`])
  ]
}

function section(route: Described, common: { parameters: CommonRows; answers: CommonRows }): string {
  const { does, statuses, errors = [], example = `http://127.0.0.1:7070${route.path}` } = route.about
  const answers = [...rows('status', statuses), ...answersOf(route)]
  const groups = errors.filter((one) => one in ERRORS_OF).map((one) => `[${one}](#${groupId(one)})`)
  const codes = errors.filter((one) => !(one in ERRORS_OF))
  const named = [...(groups.length === 0 ? [] : [`those of ${groups.join(', ')}`]), ...codes.map(link)]
  return [
    `## ${titleOf(route)}`,
    does,
    `\`\`\`\ncurl ${example}\n\`\`\``,
    ...listing(PARAMETERS, parametersOf(route), common.parameters, '[Common parameters](#common-parameters)'),
    ...listing(ANSWERS, answers, common.answers, '[Common answers](#common-answers)'),
    ...(named.length === 0 ? [] : [`Errors: ${named.join(', ')}.`])
  ].join('\n\n')
}

function rows(where: string, texts: Readonly<Record<string, string>> = {}): string[][] {
  return Object.entries(texts).map(([name, text]) => [`\`${name}\``, where, sentence(text)])
}

function groupId(group: string): string {
  return `errors-of-${group.replaceAll(' ', '-')}`
}

function link(code: string): string {
  return `[\`${code}\`](errors.md#${code})`
}

function linked(codes: readonly (keyof typeof STATUSES)[]): string {
  return codes.map((code) => `${link(code)} (${STATUSES[code]})`).join(', ')
}

/** Whatever a line of the report mentions that the route's description lacks. */
function undescribed(line: string, routes: readonly Route[]): string[] {
  const [, method, path, kind = '', name = '', type] =
    /^route (\S+) (\S+) (header|answer) (\S+): (.*)$/.exec(line) ?? []
  const about = routes.find((route) => route.method === method && route.path === path)?.about
  if (about === undefined) return []
  const texts = kind === 'answer' ? about.answer : type === 'read' ? about.headers : about.answerHeaders
  const isKnown = Object.keys(texts ?? {}).some((known) => known.toLowerCase() === name.toLowerCase())
  return isKnown ? [] : [line]
}

function unexplainedCodes(routes: readonly Described[]): string[] {
  const known = new Set<string>([
    ...Object.values(ERRORS_OF).flat(),
    ...routes.flatMap(({ about }) => about.errors ?? [])
  ])
  return Object.keys(STATUSES).filter((code) => !known.has(code))
}
