import { describe, it } from 'node:test'

describe('needs a program', { skip: 'the program is not installed' }, () => {
  it('uses it', () => {})
})
