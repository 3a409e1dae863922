import { readFile } from 'node:fs/promises'
import { describe, it, test } from 'node:test'

test('for each change', () => {})
test('further seeds [release]', (t) => t.test('its subtest', () => {}))
describe('a suite', async () => {
  await readFile(import.meta.filename)
  it('a small case', () => {})
  it('a large case [release]', () => {})
})
