// Whatever a rewritten function writes is marked, or lies in the part of the stack that is cleared
// anyway.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { meterExport } from '../../src/wasm/globals.ts'
import { LAYOUT } from '../../src/wasm/layout.ts'
import { MARKS } from '../../src/wasm/marks.ts'
import { rewrite } from '../../src/wasm/rewrite.ts'
import { runUnsliced } from '../../src/wasm/slices.ts'
import { assemble, FIRST, TEST_LAYOUT } from './assembler.ts'

/** Where the stack of these modules rests. */
const RESTING = 4096

/** The table has to fit. */
const PAGES = (MARKS.table + MARKS.tableBytes) / 65_536

/**
 * Runs a function.
 * @returns the memory, and the lowest stack pointer
 */
function run(code: string): { readonly memory: Uint8Array; readonly low: number } {
  const { module } = runUnsliced(rewrite(assemble([{ code, locals: 3 }]), TEST_LAYOUT))
  const memory = new WebAssembly.Memory({ initial: PAGES, maximum: PAGES })
  const { exports } = new WebAssembly.Instance(module, {
    [LAYOUT.importModule]: { f: () => undefined, [LAYOUT.memory]: memory }
  })
  ;(exports[`f${FIRST}`] as () => void)()
  const low = (exports[meterExport('stackLow')] as WebAssembly.Global<'i32'>).value >>> 0
  return { memory: new Uint8Array(memory.buffer), low }
}

const block = (number: number, more = 0) => `i32.const ${number * MARKS.blockBytes + more}`

const CASES: Readonly<Record<string, readonly [bytes: number, code: string]>> = {
  'a constant address': [4, `${block(20)} i32.const -1 i32.store 0 0`],
  'an offset that leads to another block': [4, `${block(20)} i32.const -1 i32.store 0 5000`],
  'a border between blocks': [4, `${block(20, -2)} i32.const -1 i32.store 0 0`],
  'fields of one structure': [
    12,
    `${block(20, -20)} local.set 0 local.get 0 i32.const -1 i32.store 0 0 local.get 0 i32.const -1 i32.store 0 56
     local.get 0 i32.const -1 i32.store 0 28`
  ],
  'fields far from each other': [
    12,
    `${block(20, -20)} local.set 0 local.get 0 i32.const -1 i32.store 0 400 local.get 0 i32.const -1 i32.store 0 0
     local.get 0 i32.const -1 i32.store 0 800`
  ],
  'an address that changes': [
    8,
    `${block(20)} local.set 0 local.get 0 i32.const -1 i32.store 0 0 ${block(30)} local.set 0
     local.get 0 i32.const -1 i32.store 0 0`
  ],
  'an address that changes between its reading and the store': [
    4,
    `${block(20)} local.set 0 local.get 0 ${block(30)} local.tee 0 drop i32.const -1 i32.store 0 0`
  ],
  'a calculated value': [
    4,
    `${block(20)} local.tee 0 i32.const -5 local.get 1 i32.add i32.const 1 i32.sub i32.store 0 0`
  ],
  'a way that leaves behind the store': [
    8,
    `${block(20)} local.set 0 block local.get 0 i32.const -1 i32.store 0 0 i32.const 1 br_if 0 end
     i32.const 1 if ${block(30)} local.set 1 local.get 1 i32.const -1 i32.store 0 0 return end`
  ],
  'a loop': [
    10,
    `${block(20)} local.set 0 i32.const 10 local.set 1 loop local.get 0 i32.const -1 i32.store8 0 0
     local.get 0 i32.const 300 i32.add local.set 0 local.get 1 i32.const 1 i32.sub local.tee 1 br_if 0 end`
  ],
  'the frame, and behind it': [
    8,
    `global.get 0 i32.const 32 i32.sub local.tee 0 global.set 0 local.get 0 i32.const -1 i32.store 0 8
     local.get 0 i32.const -1 i32.store 0 40 local.get 0 i32.const 32 i32.add global.set 0`
  ],
  'a long fill': [1000, `${block(20, -3)} i32.const 7 i32.const 1000 memory.fill`],
  'a fill of one byte': [1, `${block(20, 255)} i32.const 7 i32.const 1 memory.fill`],
  'a fill of nothing': [0, 'i32.const 0 i32.const 7 i32.const 0 memory.fill'],
  'a copy': [
    1200,
    `${block(20)} i32.const 7 i32.const 600 memory.fill ${block(40, 130)} ${block(20)} i32.const 600 memory.copy`
  ]
}

for (const [what, [bytes, code]] of Object.entries(CASES))
  test(what, () => {
    const { memory, low } = run(code)
    const isMarked = (at: number) => memory[MARKS.table + (at >>> MARKS.shift)] !== 0
    const written = [...memory.subarray(0, 65_536).keys()].filter((at) => memory[at] !== 0)
    assert.equal(written.length, bytes)
    const missed = written.filter(
      (at) => !(isMarked(at) || isMarked(at - MARKS.beyond) || (at >= low && at < RESTING))
    )
    assert.deepEqual(missed, [])
  })

test('a store into the table leaves a mark that belongs to the table, even if it clears that very mark', () => {
  const own = MARKS.table + (MARKS.table >>> MARKS.shift)
  for (const at of [MARKS.table, own, own + ((own - MARKS.table) >>> MARKS.shift)]) {
    const { memory } = run(`i32.const ${at} local.set 0 local.get 0 i32.const 0 i32.store 0 0
      local.get 0 i32.const 0 i32.store 0 4 ${block(20)} i32.const 1 i32.store 0 0`)
    assert.ok(memory.subarray(own, own + (MARKS.tableBytes >>> MARKS.shift)).includes(1), `${at}`)
  }
})
