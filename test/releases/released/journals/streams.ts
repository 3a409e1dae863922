// A workflow whose steps depend on the rules of its run: on the order in which streams settle their
// promises, and on the class of an error. record-streams.ts has saved its journals, which must
// replay with this file. So do not change it.
import { comet } from '@halley/aso'

/** A test changes this in the text, to resume a run with other code. */
const IS_FIXED: boolean = false

/** The top level extends a global, before any run has begun. */
class Doubling extends TransformStream<string, string> {
  constructor() {
    super({ transform: (text, controller) => controller.enqueue(text + text) })
  }
}

async function race(): Promise<string> {
  const body = (await fetch('https://echo.test/', { method: 'POST', body: 'text' }))
    .body as ReadableStream
  const [left, right] = body.pipeThrough(new TextDecoderStream()).tee()
  const racers = {
    doubled: left.pipeThrough(new Doubling()).getReader().read(),
    piped: right.pipeTo(new WritableStream()),
    read: new Blob(['a']).stream().getReader().read(),
    written: new WritableStream().getWriter().write(1),
    aborted: new TransformStream().writable.abort()
  }
  const order: string[] = []
  await Promise.all(
    Object.entries(racers).map(([name, racer]) => racer.then(() => order.push(name)))
  )
  return `${order.join(' ')}, code ${AbortSignal.abort().reason.code}`
}

export default async function streams(): Promise<string[]> {
  const before = await race()
  // The name of a step is part of its digest.
  await comet.receive(before, { timeout: 1 })
  const command = await comet.receive('next')
  if (command === 'fail' && !IS_FIXED) throw new Error('not yet')
  return command === 'restart' ? comet.restart() : [before, await race()]
}
