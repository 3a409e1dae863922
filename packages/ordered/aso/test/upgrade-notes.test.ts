// What the compiler notes about the writes of an onUpgrade. `*` is any field, and `tags.*` anything inside that field.
import assert from 'node:assert/strict'
import { test } from 'node:test'
import { Module } from '../src/bundle/module.ts'
import { upgradeNotes } from '../src/classes/upgrade-notes.ts'

function writtenBy(body: string): string {
  const text = `import { unlist } from './helpers.ts'
    const DEFAULTS = { listed: false }
    const STEPS = [(wallet: any) => { wallet.listed = false }]
    function hide(wallet: any) { wallet.listed = false }
    const relay = (wallet: any) => unlist(wallet)
    class Wallet {
      close() { this.listed = false }
      set secret(is: boolean) { this.listed = !is }
      onUpgrade(previous: any) { ${body} }
    }`
  const module = new Module('wallet.ts', 'wallet.ts', text)
  const node = module.declarations.find((one) => one.type === 'ClassDeclaration')!
  return upgradeNotes([{ node, module }])!
    .writes.map(([path]) => path)
    .join()
}

function assertWrites(expected: string, bodies: readonly string[]): void {
  for (const body of bodies) assert.equal(writtenBy(body), expected, body)
}

test('a write that names its field is found in each form', () => {
  assertWrites('listed', [
    '[this.listed] = [false]',
    '({ listed: this.listed = false } = DEFAULTS)',
    'for (this.listed of [false]);',
    'delete (this as any).listed',
    'Object.assign(this, { listed: false })',
    'const self = this as any; self.close()',
    'hide(this)',
    'if (previous.old) return null; return { ...previous, listed: this.open }',
    'previous.listed = false; return previous',
    'this.listed = this.tags.length > 0 && this.tags.includes("a") && unlist(previous)',
    'if ("old" in this) this.listed = Boolean(this.old); console.log(Object.keys(this), { ...this })'
  ])
  assertWrites('secret,listed', ['this.secret = true'])
})

test('a use of the state that cannot be followed may change any field', () => {
  assertWrites('*', [
    'unlist(this)',
    'relay(this)',
    'unlist.call(this)',
    'unlist({ wallet: this })',
    'const self = this; unlist(self)',
    'let self; self = this; unlist(self)',
    'Object.assign(this, DEFAULTS)',
    'Object.assign(this, { ...DEFAULTS })',
    'Object.defineProperty(this, "listed", { value: false })',
    'for (const step of STEPS) step(this)',
    'for (const name in DEFAULTS) (this as any)[name] = false',
    '[this[previous.name]] = [false]',
    'for (const name of Object.keys(this)) delete this[name]',
    'this[previous.step]()',
    'this.inherited()',
    'return unlist(previous)',
    'unlist(previous); return previous',
    'return { ...previous, ...DEFAULTS }',
    'return {}'
  ])
})

test('a field that is handed on may change inside', () => {
  assertWrites('tags.*', [
    'unlist(this.tags)',
    'unlist(this.tags ?? [])',
    'this.tags.sort()',
    'this.tags.forEach(unlist)',
    'for (const tag of this.tags) unlist(tag)',
    'const { tags } = this; tags.push("a")'
  ])
})
