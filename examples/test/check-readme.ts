// Checks that the script of an example prints exactly what its README shows.
import assert from 'node:assert/strict'
import { readFile } from 'node:fs/promises'
import type { Print } from '../support/local-network.ts'

/**
 * The beginnings of lines whose numbers may differ from the README, each with the allowed
 * difference as a share. These numbers are random, and change with the code of the network.
 */
export type Tolerances = Readonly<Record<string, number>>

/** @param folder of the example, as a URL; also `import.meta.url` of a file in it */
export async function checkReadme(
  folder: string,
  runExample: (print: Print) => Promise<void>,
  tolerances: Tolerances = {}
): Promise<void> {
  const readme = await readFile(new URL('README.md', folder), 'utf8')
  const blocks = [...readme.matchAll(/^```\n([\s\S]*?)^```$/gm)].map(([, text]) => text as string)
  const command = blocks.findIndex((text) => /^node examples\/[\w-]+\/run\.ts\n$/.test(text))
  const shown = blocks[command + 1]
  assert.ok(
    command >= 0 && shown !== undefined,
    'the README shows the command, and then what it prints'
  )
  const lines = shown.split('\n')
  const printed: string[] = []
  await runExample((line) =>
    printed.push(withinTolerance(line, lines[printed.length] ?? '', tolerances))
  )
  assert.equal(`${printed.join('\n')}\n`, shown)
}

/**
 * Returns the line of the README if the printed one differs only within the tolerance, otherwise
 * the printed one.
 */
function withinTolerance(line: string, shown: string, tolerances: Tolerances): string {
  const [, share = 0] = Object.entries(tolerances).find(([begin]) => line.startsWith(begin)) ?? []
  const isNear = numbersOf(line).every((number, at) => {
    const other = numbersOf(shown)[at] ?? Number.NaN
    return Math.abs(number - other) <= share * other
  })
  return isNear && wordsOf(line) === wordsOf(shown) ? shown : line
}

function numbersOf(line: string): number[] {
  return [...line.matchAll(FIGURE)].map(([figure]) => Number(figure))
}

function wordsOf(line: string): string {
  return line.replace(FIGURE, '0').replace(/ +/g, ' ')
}

const FIGURE = /\d+(\.\d+)?/g
