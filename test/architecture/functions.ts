// Checks that no function is so long that a reader loses track of its variables.
import { parse } from '@babel/parser'
import { walk } from '../../packages/ordered/aso/src/syntax/tree.ts'
import type { Complaint } from './packages.ts'

const TOO_MANY_LINES = 200

export function checkFunctionLengths(path: string, text: string): Complaint[] {
  // Parsing is slow, and most files are shorter.
  if (text.split('\n').length < TOO_MANY_LINES) return []
  const { program } = parse(text, {
    sourceType: 'module',
    attachComment: false,
    plugins: path.endsWith('.tsx') ? ['typescript', 'jsx'] : ['typescript']
  })
  const complaints: Complaint[] = []
  walk(program, (node) => {
    if (!('params' in node && 'body' in node)) return
    const { start, end } = node.loc!
    const lines = end.line - start.line + 1
    if (lines < TOO_MANY_LINES) return
    const found = `a function has ${lines} lines`
    complaints.push({ path, line: start.line, rule: 'functions', found, instead: 'split it by its jobs' })
  })
  return complaints
}
