// The sandbox runs the engine of quickjs-emscripten.
import assert from 'node:assert/strict'
import { createHash } from 'node:crypto'
import { readFile } from 'node:fs/promises'
import { test } from 'node:test'
import { newQuickJSWASMModule, newVariant, RELEASE_SYNC } from 'quickjs-emscripten'
import { readInterpreter } from '../../src/wasm/engine.ts'
import { LAYOUT } from '../../src/wasm/layout.ts'

test('the library names the pinned binary, which the console serves as well', async () => {
  const served = await readFile(
    new URL(import.meta.resolve('@jitl/quickjs-wasmfile-release-sync/wasm'))
  )
  for (const binary of [await readInterpreter(), served])
    assert.equal(createHash('sha256').update(binary).digest('hex'), LAYOUT.sha256)
})

test('the library can still run that binary after its loader was stopped', async () => {
  const wasmBinary = new Uint8Array(await readInterpreter()).buffer
  const quickjs = await newQuickJSWASMModule(newVariant(RELEASE_SYNC, { wasmBinary }))
  assert.equal(quickjs.evalCode('6 * 7'), 42)
})
