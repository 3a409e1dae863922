// Loads every object and every handler that a page shows, and runs its handlers. The names of the
// handlers must exist, and the code must not use undefined names.
import assert from 'node:assert/strict'
import { globSync } from 'node:fs'
import { after, describe, it } from 'node:test'
import { CRDT_MARK } from '@halley/model'
import { createSandbox, type SandboxEvent } from '@halley/sandbox'
import { type Block, pageOf, ROOT } from './blocks.ts'

const PAGES = globSync(['README.md', 'docs/**/*.md', 'examples/*/README.md'], { cwd: ROOT }).sort()

const sandbox = await createSandbox({ workers: 0 })
after(() => sandbox.close())

/**
 * The source of the object that a block shows, or undefined if it shows none. A single handler
 * becomes an object.
 */
function objectIn({ language, text }: Block): string | undefined {
  if (language !== 'js' && language !== 'ts') return undefined
  // A program with imports is not an object, even if it contains one as text.
  if (/^import /m.test(text)) return undefined
  if (/^export default \{/m.test(text)) return text
  const handler = /^\s*(?:async )?(?:on[A-Z]\w*|selectReplicas) ?\(/.test(text)
  return handler ? `export default {\n${text}\n}` : undefined
}

const CALLED = [
  'onPut',
  'onUpdate',
  'onGet',
  'onTimer',
  'onMerge',
  'onDelete',
  'onUpgrade',
  'selectReplicas'
]
const COMMON = { caller: { id: 'page' }, time: Date.UTC(2026, 0, 2), seed: 'page' }
const EVENTS: readonly SandboxEvent[] = [
  { ...COMMON, type: 'put' },
  { ...COMMON, type: 'update', incoming: { add: 'tea' } },
  { ...COMMON, type: 'get' },
  { ...COMMON, type: 'timer', timer: { name: 'tick', due: COMMON.time, missed: 0, on: 'primary' } },
  { ...COMMON, type: 'merge', siblings: [{ state: {}, version: 'page:1', writtenAt: 0 }] },
  { ...COMMON, type: 'delete' },
  { ...COMMON, type: 'upgrade', incoming: {} },
  { ...COMMON, type: 'select', neighbors: [{ id: 'page' }] }
]

const shown = PAGES.map((page) => ({
  page,
  objects: pageOf(page).blocks.flatMap((block) => {
    const code = objectIn(block)
    return code === undefined ? [] : [{ ...block, code }]
  })
})).filter(({ objects }) => objects.length > 0)

it('pages show objects', () => {
  assert.ok(shown.length >= 10, shown.map(({ page }) => page).join())
})

for (const { page, objects } of shown)
  describe(page, () => {
    for (const { section, text, code } of objects)
      it(`${section}: ${text.trim().split('\n')[0]}`, async () => {
        const loaded = await sandbox.invoke({ code, event: { ...COMMON, type: 'load' } })
        assert.ok(loaded.ok, loaded.ok ? '' : loaded.error.message)
        assert.ok(loaded.handlers !== undefined && loaded.handlers.length > 0)
        for (const name of loaded.handlers)
          if (name !== CRDT_MARK) assert.ok(CALLED.includes(name), `${name} is not a handler`)
        for (const event of EVENTS) {
          const outcome = await sandbox.invoke({ code, event, state: loaded.state! })
          assert.doesNotMatch(outcome.ok ? '' : outcome.error.message, /ReferenceError/)
        }
      })
  })
