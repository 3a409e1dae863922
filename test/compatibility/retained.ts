// Finds the tests of a release that today's checkout still has word for word. Running them a second time would show nothing.
//
// A test is retained if its own text is unchanged, and so are the statements around it and its inputs: helpers, examples, and the code of pages.
import { existsSync, readFileSync } from 'node:fs'
import { join } from 'node:path'
import { parse } from '@babel/parser'
import type { Statement } from '@babel/types'
import { Graph } from '../runner/graph.ts'

const CODE_BLOCKS = /^ *```.*?^ *```/gms
const IMPORTS_AND_COMMENTS = /^import [^']*'.*|^\s*(\/\/|\/\*\*|\* |\*\/).*/gm
const HELPER = /(^|\/)test\/.*\.ts$/

/** Outside of tests and functions, this shows that the tests share something, such as a node. */
const SHARED_STATE = /\b(await|let|new)\b|\b(before|after)\(|= (\[\]|\{\})|^const [^=]*= [\w.]+\(/

const isTestFile = (file: string) => file.endsWith('.test.ts')

/**
 * The test files of the release that import, start or read something that has changed. The release is in the current folder.
 * @param files all that comes from the release
 */
export function withChangedInputs(files: readonly string[], today: string): Set<string> {
  const changed = files.filter((file) => !isTestFile(file) && !isInputRetained(file, today))
  const dependents = new Graph(files).dependents(changed)
  // The tests of examples put their paths together, which the graph cannot follow. Those in examples/test read all examples.
  const hasChangedExample = (file: string) => {
    const folder = /^examples\/(?=test\/)|^examples\/[^/]+\//.exec(file)?.[0]
    return folder !== undefined && changed.some((one) => one.startsWith(folder))
  }
  return new Set(files.filter(isTestFile).filter((file) => dependents.has(file) || hasChangedExample(file)))
}

function isInputRetained(file: string, today: string): boolean {
  if (!existsSync(join(today, file))) return false
  const before = readFileSync(file, 'latin1')
  const now = readFileSync(join(today, file), 'latin1')
  // A helper may gain lines anywhere, because a fake node, which most tests import, gets each new method.
  if (HELPER.test(file)) return linesOf(before).isSubsetOf(linesOf(now))
  return essenceOf(file, before) === essenceOf(file, now)
}

function linesOf(helper: string): Set<string> {
  return new Set(helper.replace(IMPORTS_AND_COMMENTS, '').match(/\S.*/g))
}

/** The text without the prose of a page, and without the version that each release raises. */
function essenceOf(file: string, text: string): string | undefined {
  const code = file.endsWith('.md') ? text.match(CODE_BLOCKS)?.join('\n') : text
  return code?.replace(/(?<=halley-dht-|"version": ")[\d.]+/g, '')
}

/**
 * The names of the tests in a released file that need not run again, or `all`. If the tests share state, those before a changed one do run, because
 * it may depend on them.
 * @param isSelected whether a test would run at all, given the names of its suites and its own
 */
export function retainedTests(
  released: string,
  today: string,
  isSelected: (names: readonly string[]) => boolean
): 'all' | string[] {
  const present = new Set(piecesOf(today).map(({ text }) => text))
  const isChanged = ({ text }: Piece) => !present.has(text)
  const { test = [], setup = [], inert = [] } = Object.groupBy(piecesOf(released), ({ kind }) => kind)
  if ([...setup, ...inert].some(isChanged)) return []
  const tests = test.filter(({ names }) => isSelected(names))
  if (!tests.some(isChanged)) return 'all'

  const sharesState = setup.some(({ text }) => SHARED_STATE.test(text))
  const retained = sharesState
    ? tests.slice(tests.findLastIndex(isChanged) + 1)
    : tests.filter((one) => !isChanged(one))
  return retained.flatMap(({ names }) => names.slice(-1))
}

/** A statement at the top of a file or in a suite. A function or the head of a suite is `inert`, and a test without a literal name counts as `setup`. */
interface Piece {
  readonly kind: 'test' | 'inert' | 'setup'
  readonly text: string
  /** Of the suites around it, and then of the test. */
  readonly names: readonly string[]
}

function piecesOf(source: string): Piece[] {
  const split = (statement: Statement, suites: readonly string[]): Piece[] => {
    if (statement.type === 'ImportDeclaration') return []
    const text = source.slice(statement.start!, statement.end!)
    const call = namedCallIn(statement)
    if (call?.callee === 'test' || call?.callee === 'it')
      return [{ kind: 'test', text, names: [...suites, call.name] }]
    if (call?.callee !== 'describe' || call.body?.type !== 'BlockStatement')
      return [{ kind: statement.type === 'FunctionDeclaration' ? 'inert' : 'setup', text, names: suites }]

    // The head of a suite has its tag and its options, which decide whether today's tests run.
    const head: Piece = {
      kind: 'inert',
      text: source.slice(statement.start!, call.body.start!),
      names: suites
    }
    return [head, ...call.body.body.flatMap((inner) => split(inner, [...suites, call.name]))]
  }
  const { program } = parse(source, { sourceType: 'module', plugins: ['typescript'] })
  return program.body.flatMap((statement) => split(statement, []))
}

/** The parts of a statement such as `describe('name', () => body)`. */
function namedCallIn(statement: Statement) {
  if (statement.type !== 'ExpressionStatement' || statement.expression.type !== 'CallExpression')
    return undefined
  const { callee, arguments: args } = statement.expression
  const name = args[0]
  const last = args.at(-1)
  if (callee.type !== 'Identifier' || name?.type !== 'StringLiteral') return undefined
  return {
    callee: callee.name,
    name: name.value,
    body: last?.type === 'ArrowFunctionExpression' ? last.body : undefined
  }
}
