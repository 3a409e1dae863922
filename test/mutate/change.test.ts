// Tests which lines a change has, and which tests they can affect.
import assert from 'node:assert/strict'
import { globSync, rmSync } from 'node:fs'
import { describe, it, type TestContext } from 'node:test'
import { repository } from '../support/repository.ts'
import { changedFiles, changedLines, checkedOutFiles, rangeOf } from './git.ts'
import { Graph } from './graph.ts'

function enterRepository(t: TestContext) {
  const before = process.cwd()
  t.after(() => process.chdir(before))
  const sample = repository(t)
  process.chdir(sample.folder)
  return sample
}

describe('a change', () => {
  it('is what the branch and the working tree add, or what is left of a range', (t) => {
    const { commit, write, git } = enterRepository(t)
    commit({ 'a ä.ts': '1\n2\n3\n4\n', 'gone.ts': '1\n' })
    git('switch', '--quiet', '--create', 'work')
    commit({ 'a ä.ts': '1\ntwo\nthree\n4\n' })
    write({ 'a ä.ts': '0\n1\ntwo\nTHREE\n4\n', 'new.ts': 'x' })
    rmSync('gone.ts')
    assert.deepEqual(changedFiles(rangeOf()), ['a ä.ts', 'gone.ts', 'new.ts'])
    assert.deepEqual(changedFiles(rangeOf('main..work')), ['a ä.ts'])
    const linesOf = (range?: string) => Object.fromEntries(changedLines(rangeOf(range)))
    assert.deepEqual(linesOf(), { 'a ä.ts': [1, 3, 4], 'new.ts': [1] })
    assert.deepEqual(linesOf('HEAD..'), { 'a ä.ts': [1, 4], 'new.ts': [1] })
    assert.deepEqual(linesOf('main..work'), { 'a ä.ts': [3], 'new.ts': [] })
    assert.throws(() => rangeOf('main..wrok'), /"wrok" is no commit/)
  })

  it('affects the tests that need its files, and no others', (t) => {
    enterRepository(t).write({
      'packages/a/b/package.json': '{ "name": "b", "exports": { ".": "./src/index.ts" } }',
      'packages/a/b/src/index.ts': `export { one as first, type T } from './one.ts'\nexport * from './more.ts'`,
      'packages/a/b/src/more.ts': `export { two } from './two.ts'`,
      'packages/a/b/src/one.ts': `// import './two.ts'\nimport type { T } from './two.ts'\nnew URL(\`./guest/\${x}\`, import.meta.url)`,
      'packages/a/b/src/two.ts': `await import('./lazy.ts')\nthrow 'see docs/page.md'`,
      'packages/a/b/src/lazy.ts': '',
      'packages/a/b/src/guest/code.js': '',
      'docs/page.md': 'See packages/a/b/src/one.ts\n```\nnode examples/main.js\n```',
      'examples/main.js': '',
      'test/paths.ts': `export const MAIN = String(new URL('../examples/main.js', import.meta.url))`,
      'test/first.test.ts': `import {\n  first\n} from 'b'\nimport { other } from './paths.ts'`,
      'test/second.test.ts': `import { two, type T } from 'b'`,
      'test/all.test.ts': `import * as b from 'b'`,
      'test/page.test.ts': `pageOf('docs/page.md')`,
      'test/pattern.test.ts': `globSync('docs/*.md')`,
      'test/program.test.ts': `import { MAIN } from './paths.ts'\nimport './removed.ts'`
    })
    const testsOf = (file: string) =>
      globSync('test/*.test.ts')
        .filter((test) => new Graph([...checkedOutFiles(), file]).dependents([file]).has(test))
        .map((test) => test.slice('test/'.length, -'.test.ts'.length))
        .sort()
        .join(' ')
    const expected = {
      'packages/a/b/src/one.ts': 'all first',
      'packages/a/b/src/guest/code.js': 'all first',
      'packages/a/b/src/guest/removed.js': 'all first',
      'packages/a/b/src/lazy.ts': 'all second',
      'packages/a/b/src/index.ts': 'all first second',
      'docs/page.md': 'page pattern',
      'examples/main.js': 'page pattern program',
      'test/removed.ts': 'program',
      'test/second.test.ts': 'second',
      LICENSE: ''
    }
    assert.deepEqual(
      Object.fromEntries(Object.keys(expected).map((file) => [file, testsOf(file)])),
      expected
    )
  })
})
