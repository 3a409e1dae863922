// The gateway of the client's fuzzer (client.ts). It answers each request as a node would, and then
// mutates the answer (odd.ts). For owned keys it is an adversary: it has a user of its own, and
// everything that the owner has ever signed.
import type { Prng } from '@halley/basics'
import type { SignedEntry } from '@halley/model'
import { createUser } from '../../../packages/interfaces/client/src/keys.ts'
import { sign } from '../../../packages/interfaces/client/src/owned/cryptography.ts'
import type { User } from '../../../packages/interfaces/client/src/user.ts'
import { json, odd, oddNumber, oddText } from './odd.ts'

export interface Request {
  readonly id: number
  readonly method?: string
  readonly path: string
  readonly body?: { readonly entries?: readonly SignedEntry[] }
}

export const [OWNER, WRITER, STRANGER] = [
  await createUser(),
  await createUser(),
  await createUser()
]
export const KEY = `${OWNER.id}/account`

/** What an honest gateway shows in the end. */
export const FINAL = 'final'

function entry(
  user: User,
  seq: number,
  value: unknown,
  more: Partial<SignedEntry> = {},
  key = KEY
) {
  return sign(user, key, {
    author: user.id,
    name: '',
    seq,
    kind: 'value',
    body: JSON.stringify(value),
    ...more
  })
}

/** The states that the key has had: with a writer, with guests, and closed to both. */
const STATES = await Promise.all(
  [
    [
      entry(OWNER, 1, { writers: [WRITER.id] }, { kind: 'rules' }),
      entry(OWNER, 2, 'first'),
      entry(WRITER, 3, 'second')
    ],
    [
      entry(OWNER, 4, { validator: 'any' }, { kind: 'rules' }),
      entry(OWNER, 5, 'third'),
      entry(STRANGER, 6, 'hello', { name: 'constructor' })
    ],
    [entry(OWNER, 7, {}, { kind: 'rules' }), entry(OWNER, 8, FINAL)]
  ].map((state) => Promise.all(state))
)

export const AUTHENTIC: readonly SignedEntry[] = STATES.flat()

const FORGERIES = await Promise.all([
  entry(STRANGER, 9, 'forged'),
  entry(STRANGER, 9, { writers: [STRANGER.id] }, { kind: 'rules' }),
  entry(STRANGER, 9, { writers: [STRANGER.id] }, { kind: 'rules', author: OWNER.id }),
  entry(STRANGER, 9, 'forged', { author: OWNER.id }),
  entry(STRANGER, 9, 'forged', { author: WRITER.id, name: 'note' }),
  entry(STRANGER, 9, 'forged', { kind: 'deleted', body: '' }),
  entry(STRANGER, 9, 'forged', { name: 'prototype', body: '{"__proto__":{"polluted":true}}' }),
  entry(STRANGER, 9, 'forged'.repeat(12_000), { name: 'large' }),
  entry(OWNER, 9, 'forged', {}, `${OWNER.id}/other`),
  entry(OWNER, 9, { writers: [STRANGER.id] }, { kind: 'rules' }, `${OWNER.id}/other`)
])

const VALUE = {
  text: 'blue',
  list: [1, { toString: 2 }],
  bytes: { $bytes: 'aGk=' },
  big: { $bigint: '7' }
}

const ERRORS = [
  [400, 'REQUEST_INVALID'],
  [403, 'JWT_EXPIRED'],
  [403, 'PROOF_INVALID'],
  [404, 'NOT_FOUND'],
  [404, 'ROUTE_UNKNOWN'],
  [409, 'SUPERSEDED'],
  [412, 'PRECONDITION_FAILED'],
  [422, 'DURATION_INVALID'],
  [429, 'BUSY'],
  [503, 'NO_MAJORITY'],
  [504, 'TIMEOUT']
] as const

const LEFT = ['lost', 'lost', 'expired', 'left', 'disconnected', 'refused']

const INHERITED = ['constructor', 'prototype', '__proto__', 'toString', 'length', 'map', 'call']

function isWatch({ method, path }: Request): boolean {
  return method === 'GET' && (path.startsWith('/v1/classes/') || path.includes('/watch'))
}

function isJoin({ path }: Request): boolean {
  return path.startsWith('/v1/rooms/')
}

/** Each kind of update but `left`. */
function updatesOf(value: unknown): object[] {
  const peer = { id: 'peer', user: 'ann', info: value, presence: value }
  return [
    { type: 'joined', id: 'own', peers: [peer] },
    { type: 'peers', changed: [{ id: 'other', presence: value }], gone: ['peer'] },
    { type: 'peers', changed: [peer], gone: [], isComplete: true },
    { type: 'missed' },
    { type: 'event', name: 'said', value }
  ]
}

function answerOf(request: Request, value: unknown, entries: readonly SignedEntry[]) {
  const { id, path, body: sent } = request
  if (isJoin(request)) return { id, status: 200, body: { updates: updatesOf(value) }, more: true }
  const isOwned = path.startsWith('/v1/owned/')
  const headers = { 'halley-context': 'context', 'last-event-id': 'tag' }
  if (isWatch(request)) {
    const body = { found: true, value: isOwned ? entries : value, context: 'context' }
    return { id, status: 200, headers, body, more: true }
  }
  const versions = [{ kind: 'value', handlers: ['onGet'], expiresAt: 1 }]
  const body = isOwned
    ? { entries: [...entries, ...(sent?.entries ?? [])] }
    : path === '/v1/hello'
      ? { audience: ['cluster'] }
      : path.endsWith('/inspect')
        ? { versions, quorum: { n: 3, r: 2, w: 2 } }
        : { value, version: 'a', revision: 1 }
  return { id, status: 200, headers, body }
}

export function honestFrame(request: Request): string {
  return JSON.stringify(answerOf(request, FINAL, STATES.at(-1) ?? []))
}

export function oddFrames(random: Prng, request: Request): string[] {
  return Array.from(
    { length: isWatch(request) || isJoin(request) ? 6 : random.pick([1, 1, 1, 2]) },
    (_, at) => {
      const entries = [
        ...random.pick(STATES),
        ...(random.chance(0.5) ? [random.pick([...FORGERIES, ...AUTHENTIC])] : [])
      ]
      const answer = answerOf(request, VALUE, entries)
      let frame: object = answer
      if (random.chance(0.2)) {
        const [status, code] = random.pick(ERRORS)
        const details = random.pick([
          {},
          { retryAfterMs: 1 },
          { outcome: 'unknown' },
          { claim: 'aud' },
          { method: 'add' }
        ])
        frame = {
          ...answer,
          status,
          body: { error: { code, message: oddText(random), ...details } }
        }
      } else if (isJoin(request)) {
        const updates = updatesOf(VALUE).filter((_, index) =>
          at + index === 0 ? true : random.chance(0.5)
        )
        const left = {
          type: 'left',
          reason: random.pick(LEFT),
          error: { code: 'NOT_JOINED', message: 'gone' }
        }
        frame = random.chance(0.2)
          ? { id: request.id, status: 200, body: { updates: [left] } }
          : { ...answer, body: { updates } }
      } else if (at > 0 && random.chance(0.7))
        frame = { ...answer, body: { found: true, patch: patchOf(random) } }
      else if (random.chance(0.1))
        frame = { ...answer, body: { siblings: [{ value: VALUE, version: 'a' }, { value: 1 }] } }
      else if (random.chance(0.08))
        frame = { id: request.id, status: random.pick([202, 304]), more: true }
      const { body = {} } = frame as { body?: object }
      return json(
        random,
        random.chance(0.25) ? odd(random, frame) : { ...frame, body: odd(random, body) }
      )
    }
  ).flatMap((text) =>
    random.chance(0.1) ? ['+', `+${text.slice(0, 9)}`, `=${text.slice(9)}`] : text
  )
}

/**
 * Each operation works on the path of the one before, or a step deeper: that is how a patch could
 * make its way to a prototype.
 */
function patchOf(random: Prng): object[] {
  let path = random.pick(['', '/0', '/list', '/list/1'])
  return Array.from({ length: 1 + random.below(3) }, (_, at) => {
    if (random.chance(0.2)) return { op: 'add', path: '/1', value: random.pick(FORGERIES) }
    path += `/${random.pick(random.chance(0.8) ? INHERITED : ['0', '-', '1e9', 'text', 'body', '~0~1'])}`
    if (at === 0 && random.chance(0.7)) return { op: 'move', from: path, path }
    const op = random.pick(['add', 'add', 'add', 'replace', 'remove', 'copy'])
    const value = random.pick([[STRANGER.id], oddNumber(random), {}])
    return { op, from: '/constructor', path: path + random.pick(['', '/writers']), value }
  })
}
