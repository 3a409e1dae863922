// Wire encoding of a request with its caller. operations.ts and caller.ts have their fixed fields.

import { fromLegacyPut } from '../old-data/conditions.ts'
import type { Message } from '../peers/message.ts'
import { OWNER_CLAIM, OWNER_KEY } from '../record/ownership.ts'
import type {
  ClientRequest,
  DeleteRequest,
  GetRequest,
  InspectRequest,
  PutRequest
} from '../requests/request.ts'
import { CALLER_FIELDS, readCaller, writeCaller } from './caller.ts'
import { list, oneOf, PRESENCE, text } from './codecs.ts'
import { type Extensible, TaggedFields } from './fields.ts'
import {
  checkedPut,
  type RequestWithWay,
  readConditions,
  readDelete,
  readGet,
  readPut,
  writeConditions,
  writeDelete,
  writeGet,
  writePut
} from './operations.ts'
import { readKey } from './parts.ts'
import { type Reader, WireError } from './reader.ts'
import { readCausalHistory, readRecord, writeCausalHistory, writeRecord } from './record.ts'
import type { Writer } from './writer.ts'

type RequestWithCaller = Pick<Message & { type: 'request' }, 'request' | 'via' | 'caller' | 'knows'>

const CONDITIONS = {
  tag: 1,
  codec: { write: writeConditions, read: readConditions },
  isRequired: true
} as const

const OWNED_BY = { tag: 6, codec: OWNER_KEY, isRequired: true } as const
const CLAIM = { tag: 7, codec: OWNER_CLAIM, isRequired: true } as const

const GET_FIELDS = new TaggedFields<Omit<GetRequest, 'op'>>({ ownedBy: OWNED_BY })

const FIELDS: Readonly<
  Record<ClientRequest['op'], Pick<TaggedFields<Extensible>, 'hasAny' | 'write' | 'read'>>
> = {
  get: GET_FIELDS,
  call: GET_FIELDS,
  put: new TaggedFields<PutRequest>({
    conditions: CONDITIONS,
    restored: {
      tag: 2,
      codec: { write: writeRecord, read: (from) => readRecord(from) },
      isRequired: true
    },
    over: { tag: 3, codec: oneOf(['set', 'deploy', 'rehearse']), isRequired: true },
    keeps: { tag: 4, codec: oneOf(['lifetime']), isRequired: true },
    unnamed: { tag: 12, codec: list(oneOf(['n', 'r', 'w']), 2) },
    ownerProof: { tag: 5, codec: text(256) },
    ownedBy: OWNED_BY,
    claim: CLAIM
  }),
  delete: new TaggedFields<DeleteRequest>({
    conditions: CONDITIONS,
    ownedBy: OWNED_BY,
    // A node that ignores these two allows no more than it would without them.
    claim: { tag: CLAIM.tag, codec: OWNER_CLAIM },
    force: { tag: 8, codec: PRESENCE }
  }),
  inspect: new TaggedFields<InspectRequest>({ claim: CLAIM })
}

const OPERATIONS = ['get', 'put', 'delete', 'inspect'] as const

/** The first byte has the index of the operation, and these flags. */
const [HAS_FIELDS, HAS_CALLER_FIELDS] = [64, 128]

/**
 * operation and flags (1 byte) · key · the parts of this operation · its fields · caller · its
 * fields · what the sender knows
 */
export function writeRequest(to: Writer, { request, via, caller, knows }: RequestWithCaller): void {
  const fields = FIELDS[request.op]
  const [hasFields, hasCallerFields] = [fields.hasAny(request), CALLER_FIELDS.hasAny(caller)]
  const op = OPERATIONS.indexOf(request.op === 'call' ? 'get' : request.op)
  to.byte(op | (hasFields ? HAS_FIELDS : 0) | (hasCallerFields ? HAS_CALLER_FIELDS : 0))
  to.text(request.key)
  if (request.op === 'put') writePut(to, request)
  else if (request.op === 'delete') writeDelete(to, request)
  else if (request.op !== 'inspect') writeGet(to, request, via)
  if (hasFields) fields.write(to, request)
  writeCaller(to, caller, knows !== undefined)
  if (hasCallerFields) CALLER_FIELDS.write(to, caller)
  if (knows !== undefined) writeCausalHistory(to, knows)
}

export function readRequest(from: Reader): RequestWithCaller {
  const first = from.byte()
  const op = OPERATIONS[first & ~(HAS_FIELDS | HAS_CALLER_FIELDS)]
  if (op === undefined) throw new WireError(`${first} is not an operation`)
  let { request, via } = readOperation(from, op)
  if (first & HAS_FIELDS) FIELDS[op].read(from, request)
  // The previous release may send a conditional request as a plain put (../old-data/conditions.ts).
  if (request.op === 'put')
    request = (first & HAS_FIELDS ? undefined : fromLegacyPut(request)) ?? checkedPut(request)
  const { caller, hasMore } = readCaller(from)
  if (first & HAS_CALLER_FIELDS) CALLER_FIELDS.read(from, caller)
  // A read of another instance (dht/objects/src/ordered/reads.ts) has no flag. It is a watcher's
  // get whose caller is an object, which no client can claim to be.
  if (request.op === 'get' && request.watching && caller.object !== undefined)
    request = { ...request, read: true }
  const found = via === undefined ? { request, caller } : { request, via, caller }
  return hasMore ? { ...found, knows: readCausalHistory(from) } : found
}

function readOperation(from: Reader, op: (typeof OPERATIONS)[number]): RequestWithWay {
  const key = readKey(from)
  switch (op) {
    case 'get':
      return readGet(from, { op, key })
    case 'put':
      return { request: readPut(from, { op, key }) }
    case 'delete':
      return { request: readDelete(from, { op, key }) }
    case 'inspect':
      return { request: { op, key } }
  }
}
