// Follows docs/start/safe-object.md: saves and edits its files, and runs its commands in order, on
// a free port.
import assert from 'node:assert/strict'
import { readFile, writeFile } from 'node:fs/promises'
import { join } from 'node:path'
import { test } from 'node:test'
import { freePorts } from '../../support/program.ts'
import { commandsOf, pageOf } from './blocks.ts'
import { NO_SHELL, openCheckout } from './checkout.ts'

/**
 * Adds handlers before the object's closing brace, after removing any that the first of them
 * replaces.
 */
function withHandlers(object: string, handlers: string): string {
  const name = handlers.slice(0, handlers.indexOf('('))
  const replaced = new RegExp(`^${name}\\(.*?^  },\n`, 'ms')
  return object.replace(replaced, '').replace(/^\}$/m, `${handlers}}`)
}

test('the poll is created, takes a vote, is fixed, and passes its test', {
  skip: NO_SHELL
}, async (t) => {
  const address = `127.0.0.1:${await freePorts(1)}`
  const checkout = await openCheckout(t, {
    HALLEY_HTTP: address,
    HALLEY_NODE: `http://${address}`,
    NO_COLOR: '1'
  })
  // Unlike the root of the checkout, this folder has no links to files that a reader of the page
  // has saved.
  const folder = join(checkout.folder, 'examples')
  let printed = ''

  async function save(code: string): Promise<void> {
    const name = /^\/\/ (\S+)\n/.exec(code)?.[1]
    const file = join(folder, name ?? 'poll.aso.js')
    const text = name === undefined ? withHandlers(await readFile(file, 'utf8'), code) : code
    await writeFile(file, text.replace('127.0.0.1:7070', address))
  }

  async function run(command: string): Promise<void> {
    const program = checkout.start(`cd examples; exec ${command}`)
    if (command.includes('halley start')) await program.says('is up')
    else printed += await program.succeeds()
  }

  for (const block of pageOf('docs/start/safe-object.md').blocks) {
    if (block.language !== '') await save(block.text)
    else for (const command of commandsOf([block])) await run(command)
  }
  assert.match(printed, /\{ closed: false, votes: \[ 'sushi' \] \}.*"turnout": ?1.*pass 1/s)
})
