// The reads of a query function: of instances, and of the query functions of other classes. Such a function runs at this node too, and its
// queries count as the reader's own, so a watch of the reader follows them.

import { errorOf } from '@halley/local-client'
import { type Failure, priceOfWork, seenRead } from '@halley/model'
import { retryOf } from '@halley/model/retries'
import { nestedRead, OPEN_NETWORK, type ReadCall, resultOfRead, usageOfRead } from '@halley/objects'
import type { InstanceReads } from '../calls/reads.ts'
import type { ClassParts } from '../classes/parts.ts'
import { type FunctionCall, keyOf, type ReadResult } from './run.ts'
import type { RunHost, WatchesInit } from './watches.ts'

export interface ReadParts extends Pick<ClassParts, 'self' | 'isPrivate'> {
  readonly reads: InstanceReads
  readonly run: WatchesInit['run']
}

export async function readFor(
  { self, isPrivate, reads, run }: ReadParts,
  reader: FunctionCall,
  call: ReadCall,
  host: RunHost
): Promise<ReadResult> {
  const { id, key, method, payload } = call
  const rejected = (failure: Failure): ReadResult => ({ result: { id, ok: false, failure } })
  if (reader.isRead) return rejected(nestedRead(`${reader.className}.${reader.name}`))
  if (!isPrivate) return rejected(OPEN_NETWORK)
  const object = keyOf(reader.className)
  if (call.type === 'object') {
    const response = await reads.read(call, object)
    host.charge(priceOfWork(usageOfRead(response)))
    const result = resultOfRead(call, response)
    if ('code' in result) return { outage: errorOf(result) }
    host.onRead?.(seenRead(call, response))
    return { result }
  }
  const caller = { id: self, object }
  const found = await run({ className: key, name: method, payload, caller, hidden: [], isRead: true }, host)
  if ('value' in found) {
    const { value, isFleeting, isProvisional } = found
    return { result: { id, ok: true, answer: { value } }, isFleeting, isProvisional }
  }
  // The result cannot be `needs`, because nothing about the caller was hidden from this run.
  const { error } = found as Extract<typeof found, { error: unknown }>
  return retryOf(error) === 'no' ? { ...rejected(error), isFleeting: true } : { outage: error }
}
