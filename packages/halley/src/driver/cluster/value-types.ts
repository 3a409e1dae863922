// Keeps dates, maps and sets out of a cluster while one of its members cannot decode them (FORMS.valueTypes), and likewise code that such a
// member would run differently. Values come from clients, from handlers and from imports, so these three are checked.
//
// An older node that does get such a value keeps its bytes, and fails the requests that would decode them.

import { codeRefusal } from '@halley/classes'
import { type ClientRequest, type Failure, FORMS, hasValueTypes, type ObjectRecord } from '@halley/model'
import type { OutboxQuery, PeerVersions, RowQuery } from '@halley/node'
import type { Succeeded, Waiting } from '@halley/objects'

/** @param hasTypes reads the values, so it is called only if a member is older */
export type TypesCheck = (hasTypes: () => boolean) => Failure | undefined

export function typesRefusal(versions: PeerVersions, hasTypes: () => boolean): Failure | undefined {
  if (versions.readByAll() >= FORMS.valueTypes || !hasTypes()) return undefined
  const [node] = versions.lacking(FORMS.valueTypes)
  const message = `a Date, a Map or a Set cannot be stored or passed yet, because ${node} runs a version of Halley before 0.3.0; nothing was done. Update that node`
  return { code: 'VALUE_INVALID', message }
}

/** Why a client's request has to wait until all members are upgraded. */
export function requestRefusal(versions: PeerVersions, request: ClientRequest): Failure | undefined {
  const failure = typesRefusal(versions, () => requestHasTypes(request))
  if (failure !== undefined || request.op !== 'put') return failure
  const restored = request.restored?.siblings.map(({ code }) => code?.source) ?? []
  return codeRefusal(versions.readByAll(), [request.code, ...restored])
}

function requestHasTypes(request: ClientRequest): boolean {
  if ('payload' in request && hasValueTypes(request.payload)) return true
  return request.op === 'put' && (hasValueTypes(request.value) || recordHasTypes(request.restored))
}

export function recordHasTypes(record: ObjectRecord | undefined): boolean {
  return record?.siblings.some(({ state }) => hasValueTypes(state)) === true
}

export function outcomeHasTypes(outcome: Succeeded | Waiting): boolean {
  if ('chain' in outcome)
    return outcome.calls.some(({ payload, value }) => hasValueTypes(payload) || hasValueTypes(value))
  const { state, stateChanged, reply, replies, attached, sends } = outcome
  return (
    (stateChanged && hasValueTypes(state)) ||
    hasValueTypes(reply) ||
    replies?.some(({ data }) => hasValueTypes(data)) === true ||
    attached?.some(([, row]) => hasValueTypes(row ?? undefined)) === true ||
    sends?.some(sendHasTypes) === true
  )
}

export function importHasTypes(query: RowQuery | OutboxQuery): boolean {
  if (query.kind === 'stage') return query.rows.some(({ value }) => hasValueTypes(value))
  if (query.kind === 'keep') return query.letters.some(sendHasTypes)
  return query.kind === 'resend' && query.sends.some(sendHasTypes)
}

interface SendValues {
  readonly content: Uint8Array
  readonly context?: Uint8Array | undefined
  readonly answer?: { readonly value?: Uint8Array | undefined } | undefined
}

function sendHasTypes({ content, context, answer }: SendValues): boolean {
  return [content, context, answer?.value].some(hasValueTypes)
}
