// The wire format of a client's request to a leader, and of the response. Every call uses both, so
// they are written by hand for speed.
import {
  bareKey,
  type Caller,
  type ClientRequest,
  type ClientResponse,
  orderedKey,
  readRequest,
  readResponse,
  writeRequest,
  writeResponse
} from '@halley/model'
import { OUTBOX_SUMMARY } from '../outbox/format.ts'
import { type Codec, orUndefined } from './codec.ts'

/**
 * request · caller. The request's key is written as clients see it, without its internal prefix.
 */
export const REQUEST: Codec<{ readonly request: ClientRequest; readonly caller: Caller }> = {
  write(to, { request, caller }) {
    writeRequest(to, { request: { ...request, key: bareKey(request.key) }, caller })
  },
  read(from) {
    const { request, caller } = readRequest(from)
    return { request: Object.assign(request, { key: orderedKey(request.key) }), caller }
  }
}

const OUTBOX = orUndefined(OUTBOX_SUMMARY)

/** response · for an inspection: the object's outbox, if it has one */
export const RESPONSE: Codec<ClientResponse> = {
  write(to, response) {
    writeResponse(to, response)
    if (response.ok && response.op === 'inspect') OUTBOX.write(to, response.outbox)
  },
  read(from) {
    const response = readResponse(from)
    if (!response.ok || response.op !== 'inspect') return response
    const outbox = OUTBOX.read(from, 'outbox')
    return outbox === undefined ? response : { ...response, outbox }
  }
}
