// `npm run model`: verifies the Promela models in this folder with spin, exhaustively. Then it
// removes each of a model's safeguards in turn. Spin has to find a counterexample without it, which
// shows that the model can fail.
//
//   npm run model                                  all models
//   npm run model -- reconfiguration               only this one
//   npm run model -- reconfiguration TermChecked   prints the counterexample without this safeguard
import { execFile } from 'node:child_process'
import { cp, mkdtempDisposable, readdir, readFile } from 'node:fs/promises'
import { availableParallelism, tmpdir } from 'node:os'
import { join } from 'node:path'
import { promisify } from 'node:util'
import { fail, program, requireInstalled } from '../../support/parts.ts'

interface Check {
  readonly model: string
  /** The safeguard that is removed. */
  readonly without?: string | undefined
}

interface Verdict {
  readonly states: number
  /** The assertion that failed, and the steps that lead there. */
  readonly counterexample?: { readonly assertion: string; readonly steps: string }
}

const run = promisify(execFile)

/** The model as it is, and without each safeguard that it lists. */
async function checksOf(model: string): Promise<Check[]> {
  const source = await readFile(join(import.meta.dirname, `${model}.pml`), 'utf8')
  const list = /^mtype = \{([^}]*)\}/m.exec(source.replace(/\/\/.*/g, ''))?.[1]
  const safeguards = list?.match(/\w+/g) ?? fail(`${model}.pml lists no safeguards`)
  return [{ model }, ...safeguards.map((without) => ({ model, without }))]
}

/** @throws Error if the search ended early for another reason than a failed assertion */
async function verify({ model, without }: Check): Promise<Verdict> {
  await using folder = await mkdtempDisposable(join(tmpdir(), 'halley-model-'))
  await cp(import.meta.dirname, folder.path, { recursive: true })
  const output = async (command: string, ...args: string[]): Promise<string> =>
    (await run(command, args, { cwd: folder.path })).stdout
  const spin = (...args: string[]): Promise<string> =>
    output('spin', `-DWITHOUT=${without ?? 0}`, ...args, `${model}.pml`)
  await spin('-a')
  // Depth-first search is faster, but breadth-first search finds the shortest counterexample.
  const order = without === undefined ? [] : ['-DBFS']
  await output(
    'gcc',
    '-w',
    ...order,
    '-DSAFETY',
    '-DNOREDUCE',
    '-DMEMLIM=1024',
    '-o',
    'pan',
    'pan.c'
  )
  // -E: a model may come to rest anywhere.
  const report = await output('./pan', '-E', '-w22', '-m100000')
  const states = Number(/(\S+) states, stored/.exec(report)?.[1])
  const assertion = /assertion violated +(.*) \(at depth/.exec(report)?.[1]
  if (assertion !== undefined && !assertion.includes('invalid array index'))
    return { states, counterexample: { assertion, steps: await spin('-t', '-p') } }
  if (!report.includes('errors: 0') || /not completed|too small/.test(report))
    throw new Error(`the search of ${model}.pml did not finish:\n${report}`)
  return { states }
}

/** Prints the verdict, and returns whether it is the expected one. */
function report(
  { model, without }: Check,
  { states, counterexample }: Verdict,
  showsSteps: boolean
): boolean {
  const isExpected = (without === undefined) === (counterexample === undefined)
  const name = without === undefined ? model : `${model} without ${without}`
  const found =
    counterexample === undefined ? `holds in all ${states} states` : 'has a counterexample'
  console.log(`${isExpected ? 'ok    ' : 'FAILED'} ${name} ${found}`)
  if (counterexample !== undefined && (showsSteps || !isExpected))
    console.log(`${counterexample.steps}\nviolated: ${counterexample.assertion}`)
  return isExpected
}

requireInstalled([program('spin'), program('gcc', 'gcc libc6-dev')])

const [model, safeguard] = process.argv.slice(2)
const models = (await readdir(import.meta.dirname)).flatMap(
  (file) => /^(.+)\.pml$/.exec(file)?.[1] ?? []
)
if (model !== undefined && !models.includes(model))
  fail(`there is no model "${model}", only ${models.join(', ')}`)
const all = (await Promise.all((model === undefined ? models : [model]).map(checksOf))).flat()
const queue = all.filter(({ without }) => safeguard === undefined || without === safeguard)
if (queue.length === 0) fail(`${model}.pml lists no safeguard "${safeguard}"`)

async function work(): Promise<void> {
  for (let check = queue.shift(); check !== undefined; check = queue.shift())
    if (!report(check, await verify(check), safeguard !== undefined)) process.exitCode = 1
}
await Promise.all(Array.from({ length: Math.min(4, availableParallelism()) }, work))
