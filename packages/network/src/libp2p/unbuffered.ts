// Lets a stream of libp2p pass a message on at once while it has nothing buffered. A frame crosses three such streams in each direction
// (TCP, Noise and yamux), and each would first append it to a list, and then copy that list twice.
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

/** @param asList makes the argument of the stream's `sendData` */
export function unbuffered<Stream extends MessageStream>(stream: Stream, asList = newList): Stream {
  if (!(stream instanceof AbstractMessageStream)) return stream
  const inside = stream as unknown as Inside
  const [send, onData] = [inside.send.bind(inside), inside.onData.bind(inside)]
  inside.send = (data) => (maySend(inside, data) ? sendAtOnce(inside, data, asList(data)) : send(data))
  inside.onData = (data) => (mayDeliver(inside, data) ? deliverAtOnce(inside, data) : onData(data))
  return stream
}

function maySend(stream: Inside, { byteLength }: Bytes): boolean {
  const isBusy = stream.writableNeedsDrain || stream.sendingData || stream.writeBufferLength > 0
  const fits = byteLength > 0 && byteLength <= (stream.maxMessageSize ?? byteLength)
  return stream.writeStatus === 'writable' && !isBusy && fits
}

/** A stream may consume the list that it sends. */
function newList(data: Bytes): Uint8ArrayList {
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

function deliverAtOnce(stream: Inside, data: Bytes): void {
  stream.dispatchEvent(new StreamMessageEvent(data))
  // That ends the readable side, if these were the last bytes.
  if (stream.remoteWriteStatus === 'closed') stream.dispatchReadBuffer()
}
