// Lets a stream of libp2p pass a message on at once while it has nothing buffered. A frame crosses three such streams in each direction
// (TCP, Noise and yamux), and each would first append it to a list, copy that list twice, and dispatch an event for it.
//
// This uses protected members of the streams' base class, whose version is pinned. A test compares both ways.
import { type MessageStream, StreamMessageEvent } from '@libp2p/interface'
import { AbstractMessageStream } from '@libp2p/utils'
import { Uint8ArrayList } from 'uint8arraylist'

type Bytes = Uint8Array | Uint8ArrayList

interface Inside extends Omit<AbstractMessageStream, never> {
  sendingData: boolean
  readonly writeBuffer: Uint8ArrayList
  processSendQueue(): boolean
  dispatchReadBuffer(): void
}

/** @param asList makes the argument of the stream's `sendData`, which may need less than a list */
export function unbuffered<Stream extends MessageStream>(
  stream: Stream,
  asList: (data: Bytes) => unknown = newList
): Stream {
  if (!(stream instanceof AbstractMessageStream)) return stream
  const inside = stream as unknown as Inside
  const [send, onData] = [inside.send.bind(inside), inside.onData.bind(inside)]
  inside.send = (data) =>
    maySend(inside, data) ? sendAtOnce(inside, data, asList(data) as Uint8ArrayList) : send(data)
  const deliver = delivering(stream)
  inside.onData = (data) => {
    if (!mayDeliver(inside, data)) return onData(data)
    deliver(data)
    // That ends the readable side, if these were the last bytes.
    if (inside.remoteWriteStatus === 'closed') inside.dispatchReadBuffer()
  }
  return stream
}

function maySend(stream: Inside, { byteLength }: Bytes): boolean {
  const isBusy = stream.writableNeedsDrain || stream.sendingData || stream.writeBufferLength > 0
  const fits = byteLength > 0 && byteLength <= (stream.maxMessageSize ?? byteLength)
  return stream.writeStatus === 'writable' && !isBusy && fits
}

/** A stream may consume the list that it sends. */
export function newList(data: Bytes): Uint8ArrayList {
  return data instanceof Uint8Array ? Uint8ArrayList.fromUint8Arrays([data], data.length) : data.sublist()
}

function sendAtOnce(stream: Inside, data: Bytes, list: Uint8ArrayList): boolean {
  stream.sendingData = true
  try {
    const { sentBytes, canSendMore } = stream.sendData(list)
    if (sentBytes < data.byteLength) stream.writeBuffer.prepend(data.subarray(sentBytes))
    stream.writableNeedsDrain ||= !canSendMore
  } catch (error) {
    stream.abort(error as Error)
    throw error
  } finally {
    stream.sendingData = false
  }
  if (stream.writeBufferLength > 0) return stream.processSendQueue()
  // A `close` that has begun meanwhile waits for this.
  if (stream.listenerCount('idle') > 0) stream.safeDispatchEvent('idle')
  return !stream.writableNeedsDrain
}

function mayDeliver(stream: Inside, { byteLength }: Bytes): boolean {
  const isListening = stream.readStatus === 'readable' && stream.listenerCount('message') > 0
  return isListening && stream.readBufferLength === 0 && byteLength > 0
}

/** Returns a function that gives a message to the stream's listeners. There usually is only one, which reads nothing but `data`. */
function delivering(stream: MessageStream): (data: Bytes) => void {
  const target: EventTarget = stream
  const [add, remove] = [target.addEventListener.bind(target), target.removeEventListener.bind(target)]
  let listeners: unknown[] = []
  target.addEventListener = (type, listener, options) => {
    if (type === 'message' && options === undefined) listeners.push(listener)
    add(type, listener, options)
  }
  target.removeEventListener = (type, listener, options) => {
    if (type === 'message') listeners = listeners.filter((other) => other !== listener)
    remove(type, listener, options)
  }
  return (data) => {
    const only = stream.listenerCount('message') === 1 ? listeners[0] : undefined
    if (typeof only === 'function') only({ data })
    else stream.dispatchEvent(new StreamMessageEvent(data))
  }
}
