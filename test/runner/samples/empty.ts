import { describe } from 'node:test'

describe('has no tests', () => {})
