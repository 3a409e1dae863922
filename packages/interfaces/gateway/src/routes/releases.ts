// The routes with which `halley deploy` publishes a page, and `halley rollback` takes a deploy back
// (docs/build/pages.md).
import { PAGE_LIMITS, type PageFile } from '@halley/class-model'
import type { Releases } from 'halley'
import type { Call, Route } from '../call.ts'
import { BODY_LIMITS } from '../limits.ts'
import { invalid, readOwner, readProperties } from '../parsing/read-request.ts'
import { OWNER_HEADER, type RouteDescription } from './description.ts'
import { jsonRoute } from './json-route.ts'

const RELEASE = {
  number: 'the sequence number of the release',
  at: 'when it was made, in milliseconds since 1970',
  follows: 'the number of the release that was current before it, if there was one',
  classes:
    'for each class and workflow: its `name`, the `hash` of its code, and perhaps that of a `share`, with its `percent`',
  changed: 'the names of those that its deploy has changed',
  page: 'if it has one: its `hash`, and the numbers of its `files` and `bytes`',
  retiredPages:
    'if pages of older releases are kept for [open tabs](../build/pages.md#open-tabs): the `hash` of each, and `at`, when its release left the list',
  owner:
    'the public key of the [creator](../build/deploying.md#owners) of all releases, if they have one'
}
const FILES = `for each file: its \`path\`, such as \`assets/index.js\`, its \`bytes\`, and the SHA-256 of its \`pieces\`, which have ${PAGE_LIMITS.pieceBytes} bytes, apart from the last`
const JSON_BODY = "-H 'content-type: application/json' -d"

const LIST: RouteDescription = {
  does: 'Lists the last ten [releases](../build/pages.md#releases) of the application.',
  right: 'read',
  answer: {
    releases:
      'a list, oldest first. Each item is the response of its deploy, and may have `isRolledBack`'
  },
  errors: ['NO_MAJORITY']
}

const MISSING: RouteDescription = {
  does: 'Checks the files of a page, and says which of their pieces have to be uploaded.',
  right: 'operate',
  bodyLimit: BODY_LIMITS.object,
  body: { page: FILES },
  statuses: { 200: 'the page is within the limits' },
  answer: { missing: 'the hashes of those pieces' },
  errors: ['VALUE_TOO_LARGE', 'NO_MAJORITY'],
  example: `http://127.0.0.1:7070/v1/releases/missing ${JSON_BODY} '{"page": []}'`
}

const UPLOAD: RouteDescription = {
  does: 'Stores a piece of a file of a page.',
  right: 'operate',
  bodyLimit: BODY_LIMITS.object,
  body: { piece: 'its bytes in base64' },
  statuses: { 200: 'it is durable' },
  answer: { hash: 'its SHA-256' },
  errors: ['VALUE_TOO_LARGE', 'STORAGE_EXCEEDED', 'NO_MAJORITY'],
  example: `http://127.0.0.1:7070/v1/releases/pieces ${JSON_BODY} '{"piece": "SGVsbG8="}'`
}

const ADD: RouteDescription = {
  does: 'Makes a page the current one, and records which code goes with it.',
  right: 'operate',
  bodyLimit: BODY_LIMITS.object,
  query: {
    returnTo:
      'the number of an earlier release, whose page becomes the current one. The later releases count as rolled back'
  },
  headers: OWNER_HEADER,
  body: {
    classes:
      'names of classes and workflows that are deployed already, besides those of the current release',
    page: `${FILES}. \`null\` for no page. Default: the current one`
  },
  statuses: { 200: 'all nodes serve it from now on' },
  answer: RELEASE,
  errors: ['VALUE_TOO_LARGE', 'RELEASE_UNKNOWN', 'NOT_OWNER'],
  example: `http://127.0.0.1:7070/v1/releases ${JSON_BODY} '{"classes": ["lot"]}'`
}

const ROLLBACK: RouteDescription = {
  does: 'Returns to the release before the current one, with its code and its page.',
  right: 'operate',
  headers: OWNER_HEADER,
  statuses: { 200: 'it is the current one' },
  answer: {
    release: 'that release',
    classes: 'for each class whose code has changed: the response of a deploy'
  },
  errors: ['RELEASE_UNKNOWN', 'NOT_OWNER'],
  example: '-X POST http://127.0.0.1:7070/v1/releases/rollback'
}

export function releaseRoutes(releases: Releases): Route[] {
  const path = '/v1/releases'
  return [
    jsonRoute('GET', path, LIST, async () => ({ releases: await releases.list() })),
    jsonRoute('POST', `${path}/missing`, MISSING, async ({ call }) => {
      const { page } = readProperties(call, 'the body is JSON such as {"page": […]}')
      return { missing: await releases.missing(page as PageFile[]) }
    }),
    jsonRoute('POST', `${path}/pieces`, UPLOAD, async ({ call }) => ({
      hash: await releases.upload(readPiece(call))
    })),
    jsonRoute('POST', path, ADD, ({ call, query: { returnTo } }) => {
      const { classes = [], page } = readProperties(
        call,
        'the body is JSON such as {"classes": ["seats"]}'
      )
      if (!Array.isArray(classes) || classes.some((name) => typeof name !== 'string'))
        throw invalid('"classes" has to be a list of names')
      if (page !== undefined && page !== null && !Array.isArray(page))
        throw invalid('"page" has to be a list of files, or null')
      return releases.add({
        classes,
        ...readOwner(call),
        ...(page !== undefined && { page }),
        ...(returnTo !== undefined && { returnTo: Number(returnTo) })
      })
    }),
    jsonRoute('POST', `${path}/rollback`, ROLLBACK, ({ call }) =>
      releases.rollback(readOwner(call))
    )
  ]
}

function readPiece(call: Call): Uint8Array {
  const wanted = 'the body is JSON with the bytes in base64, such as {"piece": "SGVsbG8="}'
  const { piece } = readProperties(call, wanted)
  const bytes = Buffer.from(String(piece), 'base64')
  if (bytes.toString('base64') === piece) return bytes
  throw invalid(wanted)
}
