// `npm run mutate`: plants one fault (a mutant) at a time in the lines that a change has touched,
// runs the tests that reach it, and lists the faults that none catches.
//
// StrykerJS makes the mutants, but does not run them. It would begin with a run of all tests, which
// takes an hour here, and it learns nothing of what threads and child processes reach.

import { execFileSync } from 'node:child_process'
import { hash, randomInt } from 'node:crypto'
import { globSync } from 'node:fs'
import { join, relative, resolve } from 'node:path'
import { parseArgs } from 'node:util'
import { testsOfChanges } from '../runner/tiers.ts'
import { copyCheckout } from './copy.ts'
import { allLines, changedFiles, changedLines, checkedOutFiles, rangeOf } from './git.ts'
import { Graph, LAUNCHER } from './graph.ts'
import { type Mutant, plant } from './mutants.ts'
import { nearestTests } from './nearest.ts'
import { describe, report } from './report.ts'
import { Trials, type Verdict } from './trials.ts'

const USAGE = `Usage: npm run mutate -- [options] [A..B | A..] [file | folder | file:FIRST-LAST] …
  A..B, A..       mutates what these commits wrote; A.. includes the working tree (default: all since the branch left main)
  file, folder    mutates only the changed lines there; file:FIRST-LAST mutates these lines, changed or not
  --whole         mutates all lines of the files and folders
  --tests FILE    uses these tests instead of the nearest ones: a file, a folder or a 'pattern'; repeat it for more
  --minutes N     begins no mutant after this time (default: 10); without --tests, a third of it goes into finding tests
  --sample N      stops after so many mutants
  --seed N        repeats the order of the mutants (default: a new one)
  --text          for code that runs in the sandbox or a browser, and is wrongly listed as unreached
  --verbose       also prints which test caught each mutant
The exit code is 1 if a mutant of the sample was not caught.`

const IS_CODE = /(?<!\.d|\.test)\.[jt]sx?$/
const IS_SUPPORT = /(^|\/)test\//

/**
 * The shares of `--minutes` for the survey, which runs the tests without mutants, and for one
 * mutant.
 */
const SURVEY_SHARE = 1 / 3
const MUTANT_SHARE = 1 / 10

const OPTIONS = {
  whole: { type: 'boolean' },
  tests: { type: 'string', multiple: true },
  minutes: { type: 'string', default: '10' },
  sample: { type: 'string', default: 'Infinity' },
  seed: { type: 'string', default: String(randomInt(1_000_000)) },
  text: { type: 'boolean' },
  verbose: { type: 'boolean' },
  help: { type: 'boolean' }
} as const

const interruption = new AbortController()
for (const signal of ['SIGINT', 'SIGTERM', 'SIGHUP']) process.on(signal, () => interruption.abort())

try {
  await main()
} catch (error) {
  console.error((error as Error).message)
  process.exitCode = 2
}

async function main(): Promise<void> {
  const { values: flags, positionals } = parseArgs({ allowPositionals: true, options: OPTIONS })
  if (flags.help) return console.log(USAGE)
  for (const name of ['minutes', 'sample'] as const)
    if (!(Number(flags[name]) > 0))
      throw new Error(`--${name} takes a number above 0, not "${flags[name]}"`)
  const budgetMs = Number(flags.minutes) * 60_000

  const calledIn = process.env.INIT_CWD ?? process.cwd()
  process.chdir(execFileSync('git', ['rev-parse', '--show-toplevel'], { encoding: 'utf8' }).trim())
  const root = process.cwd()
  const fromRoot = (path: string) => relative(root, resolve(calledIn, path)).replaceAll('\\', '/')
  const isRange = (word: string) => /(?<!^|\/)\.\.(?!\/)/.test(word)
  const range = rangeOf(positionals.find(isRange))
  const files = checkedOutFiles()
  const paths = positionals.filter((word) => !isRange(word)).map(fromRoot)
  if (flags.whole && paths.length === 0) throw new Error('--whole needs a file or a folder')
  const lines = linesToMutate(paths, files, flags.whole ? undefined : changedLines(range))
  if (lines.size === 0)
    return console.log('The change has touched no code. Name a range, such as HEAD~3..')

  const named = flags.tests?.flatMap((name) => {
    const found = globSync(name.endsWith('.ts') ? name : `${name}/**/*.test.ts`, { cwd: calledIn })
    if (found.length === 0) throw new Error(`${name} has no test file`)
    return found.map(fromRoot)
  })
  const graph = new Graph(files)
  const [all, changed] = [named ?? testsOfChanges(), new Set(changedFiles(range))]
  const testsOf = new Map(
    [...lines.keys()].map((file) => [
      file,
      [...new Set([...nearestTests(file, all, graph, changed), ...(named ?? [])])]
    ])
  )

  const copy = copyCheckout(files)
  try {
    process.chdir(copy.folder)
    process.env.NODE_COMPILE_CACHE ??= join(root, 'node_modules/.cache/halley')
    process.env.HALLEY_SAVES = join(copy.folder, 'saves')
    const draw = ({ file, line, id }: Mutant) =>
      hash('sha256', `${flags.seed} ${file} ${line} ${id}`)
    const drawn = new Map((await plant(lines, flags.text)).map((mutant) => [mutant, draw(mutant)]))
    const mutants = [...drawn.keys()].sort((a, b) => (drawn.get(a)! < drawn.get(b)! ? -1 : 1))
    const sources = new Set(mutants.map(({ file }) => file))
    console.log(`${mutants.length} mutants in ${sources.size} files, seed ${flags.seed}`)

    const trials = new Trials(copy, graph.dependents([LAUNCHER]), interruption.signal)
    const unused = interleave([...sources].map((file) => testsOf.get(file)!))
    const verdicts = new Map<Mutant, Verdict>()
    const judge = async (mutant: Mutant) => {
      const verdict = await trials.judge(mutant, testsOf.get(mutant.file)!, MUTANT_SHARE * budgetMs)
      verdicts.set(mutant, verdict)
      if (verdict.is === 'survived') console.log(`survived ${describe(mutant)}`)
      if (verdict.is === 'caught' && flags.verbose)
        console.log(`caught ${describe(mutant)}\n    by ${verdict.by}`)
    }
    try {
      const surveyUntil = named
        ? Number.POSITIVE_INFINITY
        : performance.now() + SURVEY_SHARE * budgetMs
      while (unused.length > 0 && performance.now() < surveyUntil) {
        const batch = trials.takeBatch(unused)
        console.log(`without mutants: ${batch.join(' ')}`)
        for (const { where, message } of await trials.survey(batch))
          console.log(
            `Its file is left out, because this fails without a mutant: ${where}\n${message}`
          )
      }
      for (const mutant of mutants.slice(0, Number(flags.sample))) {
        if (verdicts.size > 0 && performance.now() > budgetMs) break
        await judge(mutant)
      }
      // A test may have failed only because it ran without the rest of its file. The mutants that
      // such a test caught are tried again, with the whole file.
      const caught = [...verdicts].flatMap(([mutant, one]) =>
        one.is === 'caught' ? [{ mutant, ...one }] : []
      )
      const doubtful = await trials.indivisible(caught.map(({ suspects }) => suspects))
      for (const { mutant, suspects } of caught)
        if (!doubtful.isDisjointFrom(suspects)) await judge(mutant)
    } catch (error) {
      if (!interruption.signal.aborted) throw error
      console.log(
        'Interrupted. The tests that caught mutants have not been run again without them.'
      )
    }
    const unreached = mutants.filter(
      (one) => trials.reaching(one, testsOf.get(one.file)!).length === 0
    )
    console.log(
      report({ verdicts, unreached, total: mutants.length, used: trials.surveyed.size, unused })
    )
    const isClean = [...verdicts.values()].every(({ is }) => is === 'caught')
    process.exitCode = isClean && !interruption.signal.aborted ? 0 : 1
  } finally {
    process.chdir(root)
    await copy.remove()
  }
}

/**
 * The numbers of the lines to mutate, by file. Code in a folder `test` is mutated only if one of
 * `paths` names such a folder, or a file in it.
 * @param changed the changed lines by file, or undefined to mutate all lines
 */
function linesToMutate(
  paths: readonly string[],
  files: readonly string[],
  changed: ReadonlyMap<string, number[]> | undefined
): Map<string, number[]> {
  const lines = new Map<string, number[]>()
  for (const word of paths.length > 0 ? paths : ['']) {
    const [, path = '', first, last = first] = /^(.*?)(?::(\d+)(?:-(\d+))?)?$/.exec(word)!
    const inside = files.filter((file) => path === '' || `${file}/`.startsWith(`${path}/`))
    if (inside.length === 0)
      throw new Error(`${path} is no file or folder of the checkout, and no range like A..B`)
    for (const file of inside) {
      if (!IS_CODE.test(file) || (IS_SUPPORT.test(file) && !IS_SUPPORT.test(`${path}/`))) continue
      const isNamed = (line: number) => !first || (line >= Number(first) && line <= Number(last))
      const own = changed && !first ? (changed.get(file) ?? []) : allLines(file).filter(isNamed)
      if (own.length > 0) lines.set(file, [...new Set([...(lines.get(file) ?? []), ...own])])
    }
  }
  return lines
}

/** The first of each list, then the second of each, and so on. */
function interleave(lists: readonly (readonly string[])[]): string[] {
  const places = lists.flatMap((list) => [...list.entries()]).sort(([a], [b]) => a - b)
  return [...new Set(places.map(([, file]) => file))]
}
