// Makes the disk read-only several times, and prints the results as JSON. A limit of 0 on the size
// of files stands in for that: it refuses every write, also those of LMDB. Usage: node
// broken-child.ts FOLDER
import { execFileSync } from 'node:child_process'
import { openLmdbStorage } from '../src/open.ts'
import { bytes, put, scanned, text } from './words.ts'

const folder = process.argv[2] as string
let storage = await openLmdbStorage({ folder })
const acknowledged = new Map<string, string>()
const refusals = new Set<unknown>()

function limitFiles(size: 0 | 'unlimited'): void {
  execFileSync('prlimit', ['--pid', String(process.pid), `--fsize=${size}:`])
}

/** Writes a value under one of 50 keys. Returns whether it was acknowledged. */
async function write(turn: number): Promise<boolean> {
  const [key, value] = [`k${(turn * 7) % 50}`, `${turn} `.repeat(1 + ((turn * 911) % 3_000))]
  try {
    await storage.write([put(key, value)])
    acknowledged.set(key, value)
    return true
  } catch (error) {
    refusals.add((error as { code?: string }).code)
    return false
  }
}

const recovered = (): Promise<boolean> =>
  storage.recover().then(
    () => true,
    () => false
  )

let turn = 0
let [wrote, tooSoon, wentOn] = [false, false, true]
for (let round = 0; round < 8; round++) {
  // A log begins at the 16th write. So some of these rounds have changes that only the log has.
  for (let count = 0; count < 5 + 9 * (round % 4); count++) wentOn &&= await write(turn++)
  limitFiles(0)
  for (let count = 0; count < 3; count++) wrote ||= await write(turn++)
  tooSoon ||= await recovered()
  limitFiles('unlimited')
  wentOn &&= await recovered()
}
const before = scanned(storage, 'record')
await storage.close()

storage = await openLmdbStorage({ folder, walk: true })
const lost = [...acknowledged].filter(
  ([key, value]) => text(storage.read('record', bytes(key))) !== value
)
const same = scanned(storage, 'record') === before && storage.count('record') === acknowledged.size
await storage.close()
console.log(
  JSON.stringify({ refusals: [...refusals], wrote, tooSoon, wentOn, lost: lost.length, same })
)
