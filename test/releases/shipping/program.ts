// A program that test/releases/package.ts bundles. It uses each part of a node that has a file, a
// thread or a library of its own, and prints what it sees.
//
//   program FOLDER     FOLDER has seats.ts, a class, and seats.js, the same class as `readObject`
//                      has compiled it
import { readFile } from 'node:fs/promises'
import { join } from 'node:path'
import { type CreateNodeOptions, createNode } from 'halley-dht'
import { readObject } from 'halley-dht/object'

const OPTIONS = {
  n: 1,
  r: 1,
  w: 1,
  tuning: { replicaTimeoutMs: 30_000, coordinatorTimeoutMs: 60_000, requestTimeoutMs: 120_000 }
} satisfies CreateNodeOptions

/** A handler that awaits runs in a worker thread. */
const AWAITS = `export default { async onGet() { return (await comet.lookup(comet.getASOKey())).length } }`
/** Code of this size is linted in a thread. */
const LARGE = `export default { onPut() { globalThis.n = 1 } }${' '.repeat(5_000)}`

async function main(folder: string): Promise<void> {
  const home = await createNode({ ...OPTIONS, listen: ['/ip4/127.0.0.1/tcp/0/ws'] })
  const visitor = await createNode({ ...OPTIONS, visitor: true, bootstrap: home.addresses() })

  await visitor.topics.announce('photos')
  const peers = await home.topics.find('photos')
  await visitor.put('awaits', { code: AWAITS })
  const { warnings } = await visitor.put('large', { code: LARGE })
  await home.classes.deploy('seats', { code: await readFile(join(folder, 'seats.js'), 'utf8') })
  await visitor.classes.call('seats', 'concert', 'book', [12])
  const seen = {
    isFound: peers[0]?.id === visitor.id,
    awaited: (await visitor.get('awaits')).value,
    isLinted: /changes globalThis/.test(warnings?.[0]?.message ?? ''),
    booked: (await visitor.classes.call('seats', 'concert', 'booked', [])).value,
    folder: await outcomeOf(createNode({ data: join(folder, 'data') }).then((node) => node.stop())),
    compiler: await outcomeOf(readObject(join(folder, 'seats.ts')))
  }
  await visitor.stop()
  await home.stop()
  console.log(JSON.stringify(seen))
}

function outcomeOf(work: Promise<unknown>): Promise<string> {
  return work.then(
    () => 'works',
    ({ code, message }) => `${code}: ${message}`
  )
}

// CommonJS has no top-level `await`. A rejection ends the process with its error.
void main(process.argv[2] as string)
