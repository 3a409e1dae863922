// A question to a leader (../questions.ts) as bytes: prefix · tag · fields. Most questions have no
// prefix. One that reads a consistent snapshot has the snapshot's id in front, and the call of a
// room's connection has that connection.
import { type Reader, WireError } from '@halley/model'
import {
  CUT,
  declarationOf,
  PREFIXES,
  QUESTIONS,
  type Query,
  type QuestionKind
} from '../questions.ts'
import { CONNECTION_TERMS } from '../rooms/messages.ts'
import type { Codec } from './codec.ts'
import { REQUEST } from './requests.ts'

const KINDS = new Map<number, QuestionKind>(
  Object.entries(QUESTIONS).map(([kind, { tag }]) => [tag, kind as QuestionKind])
)

export const QUERY: Codec<Query> = {
  write(to, query) {
    const { tag, fields, readsCut } = declarationOf(query.kind)
    if (readsCut && 'cut' in query && query.cut !== undefined) {
      to.byte(PREFIXES.cut)
      CUT.write(to, query.cut)
    }
    if (query.kind === 'request' && query.caller.connection !== undefined) {
      to.byte(PREFIXES.connection)
      CONNECTION_TERMS.write(to, query.caller.connection)
    }
    to.byte(tag)
    fields.write(to, query)
  },
  read(from) {
    const tag = from.byte()
    if (tag === PREFIXES.cut) return readAtCut(from)
    return tag === PREFIXES.connection ? readCallOfConnection(from) : readFields(from, tag)
  }
}

function readFields(from: Reader, tag: number): Query {
  const kind = KINDS.get(tag)
  if (kind === undefined) throw new WireError(`no question has the tag ${tag}`)
  if (kind !== 'request') return { kind, ...declarationOf(kind).fields.read(from, kind) } as Query
  const { request, caller } = REQUEST.read(from, kind)
  return { kind, request, caller }
}

function readAtCut(from: Reader): Query {
  const cut = CUT.read(from, 'cut')
  const query = readFields(from, from.byte())
  if (!declarationOf(query.kind).readsCut) throw new WireError('this question cannot read a cut')
  return Object.assign(query, { cut })
}

function readCallOfConnection(from: Reader): Query {
  const connection = CONNECTION_TERMS.read(from, 'connection')
  const query = readFields(from, from.byte())
  if (query.kind !== 'request' || query.request.op !== 'call')
    throw new WireError('a connection can only call')
  return { ...query, caller: { ...query.caller, connection } }
}
