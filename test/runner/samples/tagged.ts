import { describe, it, test } from 'node:test'

test('for each change', () => {})
test('further seeds [release]', (t) => t.test('its subtest', () => {}))
describe('a suite', () => {
  it('a small case', () => {})
  it('a large case [release]', () => {})
})
