// Conditional requests as releases up to 0.3.0 sent them: as the value of a put. A special pin (the
// hash of the code that a request expects), which no object's code has, identifies such a put. The
// hashes in stored receipts cover this form, and 0.9.0 still sends it to a peer whose protocol
// level it does not know yet. The value is:
//
//   operation (1 byte) · conditions · the parts of this operation, or the record to restore
import type { ClientRequest, DeleteRequest, PutRequest } from '../requests/request.ts'
import {
  checkedPut,
  readConditions,
  readDelete,
  readPut,
  restoreRequest,
  writeConditions,
  writeDelete,
  writePut
} from '../wire/operations.ts'
import { Reader, WireError } from '../wire/reader.ts'
import { readRecord, writeRecord } from '../wire/record.ts'
import { Writer } from '../wire/writer.ts'
import { toLegacyRecord } from './record.ts'

/** "if" in ASCII, repeated. */
const CONDITIONAL_PIN = '6966'.repeat(16)

/**
 * `restore` is a put with versions from an export, the next three are of `put.over`, and `keep` is
 * a `set` that keeps the lifetime.
 */
const OPERATIONS = [
  'get',
  'put',
  'delete',
  'inspect',
  'restore',
  'set',
  'deploy',
  'rehearse',
  'keep'
] as const

const writer = new Writer()

/** The put that carries a request with conditions. Any other request stays as it is. */
export function toLegacyRequest(request: ClientRequest): ClientRequest {
  if (!('conditions' in request) || request.conditions === undefined) return request
  const { restored, over, keeps } = request.op === 'put' ? request : {}
  const op =
    restored !== undefined ? 'restore' : keeps !== undefined ? 'keep' : (over ?? request.op)
  writer.begin().byte(OPERATIONS.indexOf(op))
  writeConditions(writer, request.conditions)
  if (restored !== undefined) writeRecord(writer, toLegacyRecord(restored))
  else if (request.op === 'put') writePut(writer, request)
  else writeDelete(writer, request)
  return { op: 'put', key: request.key, value: writer.shared(), pin: CONDITIONAL_PIN }
}

/** The request that the put carries. Undefined for an ordinary put. */
export function fromLegacyPut({
  key,
  pin,
  value = new Uint8Array(0)
}: PutRequest): PutRequest | DeleteRequest | undefined {
  if (pin !== CONDITIONAL_PIN) return undefined
  const from = new Reader(value)
  const op = from.oneOf('the operation', OPERATIONS)
  if (op === 'get' || op === 'inspect') throw new WireError(`a ${op} has no conditions`)
  const conditions = readConditions(from)
  let request: PutRequest | DeleteRequest
  if (op === 'restore') request = restoreRequest(key, readRecord(from))
  else if (op === 'delete') request = readDelete(from, { op, key })
  else {
    const mode =
      op === 'put'
        ? {}
        : op === 'keep'
          ? ({ over: 'set', keeps: 'lifetime' } as const)
          : { over: op }
    request = checkedPut(readPut(from, { op: 'put', key, ...mode }))
  }
  from.end()
  return { ...request, conditions }
}
