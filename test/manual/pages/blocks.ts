// Reads the fenced code blocks of a documentation page, so that tests can run them in order.
import assert from 'node:assert/strict'
import { readFileSync } from 'node:fs'
import { join } from 'node:path'

export const ROOT = join(import.meta.dirname, '../../..')

export interface Page {
  readonly text: string
  readonly blocks: readonly Block[]
}

export interface Block {
  /** `js` or `ts`, or empty for commands and their output. */
  readonly language: string
  readonly text: string
  /** The heading above it. */
  readonly section: string
}

const PIECE = /^#+ (?<heading>[^\n]*)$|^```(?<language>\w*)\n(?<text>.*?)^```$/gms

/** @param path the path of the page from the root of the repository */
export function pageOf(path: string): Page {
  const text = readFileSync(join(ROOT, path), 'utf8')
  const blocks: Block[] = []
  let section = ''
  for (const { groups } of text.matchAll(PIECE)) {
    if (groups?.heading !== undefined) section = groups.heading
    else blocks.push({ language: groups!.language!, text: groups!.text!, section })
  }
  return { text, blocks }
}

/**
 * The blocks of the section that first shows this code. Tests find their place by code, so that a
 * page can be reworded freely.
 */
export function sectionWith({ blocks }: Page, code: string): Block[] {
  const { section } =
    blocks.find(({ text }) => text.includes(code)) ?? assert.fail(`no block has ${code}`)
  return blocks.filter((block) => block.section === section)
}

/** The commands in these blocks, without their comments. */
export function commandsOf(blocks: readonly Block[]): string[] {
  const commands = blocks
    .filter(({ language }) => language === '')
    .flatMap(({ text }) => text.split('\n'))
    .map((line) => line.replace(/\s+# .*$/, ''))
    .filter((line) => /^(?:npx|npm|node|curl) /.test(line))
  assert.ok(commands.length > 0, 'these blocks have no commands')
  return commands
}

/**
 * Gives the nodes of a program long timeouts. On a busy machine, requests would time out while the
 * sandbox loads.
 */
export function withLongTimeouts(program: string): string {
  return `${program.replace('{ createNode }', '{ createNode as create }')}
function createNode(options) {
  return create({ ...options, tuning: { replicaTimeoutMs: 30_000, coordinatorTimeoutMs: 60_000, requestTimeoutMs: 120_000 } })
}`
}
