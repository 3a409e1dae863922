// Writes until it is killed. Batch `i` puts one value under the same key into all spaces, and its
// number is printed when it is acknowledged. Several batches are in progress at any time, so a kill
// interrupts commits in all stages. Usage: node kill-child.ts FOLDER FIRST [compact]
import { writeSync } from 'node:fs'
import { openLmdbStorage } from '../src/open.ts'
import { SPACES } from '../src/port.ts'
import { bytes } from './words.ts'

const [folder, first, mode] = process.argv.slice(2)
const storage = await openLmdbStorage({ folder: folder!, nodeId: 'kill test' })
let next = Number(first)

async function writer(): Promise<never> {
  for (;;) {
    const i = next++
    const key = bytes(`batch ${i}`)
    const value = bytes(`${i} `.repeat(1 + ((i * 7919) % 3_000)))
    await storage.write(SPACES.map((space) => ({ space, key, value })))
    writeSync(1, `${i}\n`)
  }
}

async function compactor(): Promise<never> {
  for (;;) await storage.compact()
}

const compacting = mode === 'compact' ? [compactor()] : []
await Promise.all([writer(), writer(), writer(), writer(), writer(), ...compacting])
