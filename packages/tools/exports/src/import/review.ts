// Warns of the harm that `halley import` or `halley restore` may do to a cluster that has data
// already. Some objects go back to their state in the file, and others stay as they are, just as in
// an undo. So the checks of an undo apply (../undo/harm.ts): a transfer by message may be lost or
// made twice, a run may repeat steps, and instances may not fit their code. Afterwards it also says
// what has stayed.
//
// It only warns, because scripts rely on these commands to replace what is there. Hand-written
// lines, which lack the field `owner`, are ignored: they are new data, and take nothing back.
import { CliError, printWarning, Retries, type Terminal } from '@halley/cli-kit'
import { bareKey, isOrdered, parseStub, RESERVED_PREFIX } from '@halley/model'
import { currentOf, releasesAt } from '@halley/project'
import type { ClassView, Release } from 'halley'
import { compared, Ledger } from '../undo/books.ts'
import {
  CATALOG_KEY,
  Contents,
  classOf,
  deployedClasses,
  type Exported,
  exported,
  hasSameCode,
  type Line,
  markedKeyOf,
  targetsOf,
  versionsOf
} from '../undo/classes.ts'
import {
  brokenTransfers,
  INTO_EMPTY,
  misfits,
  movedOn,
  repeatedSteps,
  showByClass
} from '../undo/harm.ts'
import { knownLinks, partnersOf, trafficOf } from '../undo/partners.ts'
import { instancesOf } from '../undo/scope.ts'
import { classesIfAvailable } from './instances.ts'
import { CLASSES, type Read, type Selection, type StoreOptions } from './store-objects.ts'

/** Matches code that sends or receives messages. */
const MESSAGING = /\bcomet\d*\.send\(|\bonMessage\b/

/** The cluster before the first exported instance is stored. */
interface Before {
  readonly classes: readonly ClassView[]
  /** The pairs of classes that may exchange messages (../undo/partners.ts). */
  readonly links: readonly string[][]
  /** The waiting sends, and a digest of each instance that has to be compared with the file. */
  readonly ledger: Ledger
}

export class Review {
  readonly #options: StoreOptions & Selection
  readonly #terminal: Terminal
  readonly #retries: Retries
  readonly #isSaved: boolean
  /** The lines that are imported. */
  readonly #contents = new Contents()
  /**
   * The file's side of the comparison with `Before.ledger`: all its lines, also those of keys that
   * were not named.
   */
  readonly #saved = new Ledger(() => true)
  /** The catalog of the file, even if only some keys are imported. */
  readonly #catalog = new Contents()
  /**
   * Undefined until a line has an instance or a class. Resolves to undefined if the cluster could
   * not be read.
   */
  #before: Promise<Before | undefined> | undefined
  #hasWarnedOfObjects = false

  /** @param isSaved `halley undo` can take the command back */
  constructor(options: StoreOptions & Selection, terminal: Terminal, isSaved: boolean) {
    this.#options = options
    this.#terminal = terminal
    this.#retries = new Retries(options, terminal)
    this.#isSaved = isSaved
  }

  /**
   * Checks a whole file, before anything is stored.
   * @param contents the part of it that is imported
   */
  async checkFile(read: Read, contents: Contents): Promise<void> {
    // All checks concern instances or ordered objects, so nothing else is worth reading the file
    // again.
    if (!contents.hasOrdered && contents.hashes.size === 0) return
    const { keys, ordered } = this.#options
    for await (const line of read({ keys, ordered })) await this.#note(line, contents)
    const before = await this.#before
    // If only some keys are imported, the checks need more of the file. They always need its
    // catalog of classes. If the keys have partners (classes with which they exchange messages),
    // they need all its ordered objects, to compare the partners with the cluster.
    if (keys.length > 0 && before !== undefined)
      for await (const line of read(
        before.ledger.digests.size > 0 ? { keys: [], ordered: true } : CLASSES
      ))
        this.#noteContext(line)
    await this.#checkRuns()
    await this.#checkTransfers()
  }

  /** Checks a pipe, whose contents are known only at its end. */
  async *checkingPipe(lines: AsyncIterable<Line>): AsyncGenerator<Line> {
    for await (const line of lines) {
      await this.#note(line)
      yield line
    }
    await this.#checkRuns()
    await this.#checkTransfers()
  }

  /** After the import: names what has stayed, and the instances that do not fit their code. */
  async finish(): Promise<void> {
    const [contents, retries, before] = [this.#contents, this.#retries, await this.#before]
    if (!before?.classes.length) return
    await this.#attempt('what has stayed', async () => {
      const classes = await deployedClasses(retries)
      // A class that existed before may now have misfits if the import has brought instances with
      // other code than it gives out, or has changed its code.
      const mayMisfit = (view: ClassView): boolean => {
        const former = before.classes.find(({ name }) => name === view.name)
        const hashes = contents.hashes.get(view.name) ?? new Set()
        const isCurrent = hashes.isSubsetOf(new Set(targetsOf(view).map(({ hash }) => hash)))
        return former !== undefined && !(isCurrent && hasSameCode(former, view))
      }
      const advice = this.#orUndo('a deploy whose onUpgrade converts them corrects that')
      this.#warn(await misfits(classes.filter(mayMisfit), advice, this.#options, retries))
      if (!contents.hasClasses || this.#options.ifAbsent) return
      const newer = classes.filter((view) => {
        const saved = contents.classNamed(view.name)
        return saved === undefined || !hasSameCode(saved, view)
      })
      if (newer.length > 0)
        this.#tell(`the present code of ${newer.map(({ name }) => name).join(', ')} stays`)
      await this.#tellStaying(before.classes, classes)
    })
  }

  /** Names the instances that the file does not have, and that therefore stay as they are. */
  async #tellStaying(before: readonly ClassView[], now: readonly ClassView[]): Promise<void> {
    const all: string[][] = []
    for (const view of before) {
      const { versions } = await instancesOf(view, this.#retries)
      const staying = [...versions.keys()].filter((key) => !this.#contents.keys.has(key))
      all.push(staying)
      if (
        staying.length > 0 &&
        !hasSameCode(
          view,
          now.find(({ name }) => name === view.name)
        )
      )
        this.#warn([
          `newer instances get the earlier code, which may misread their state: ${showByClass(staying)}; a restore with --class ${view.name} deletes them`
        ])
    }
    if (all.flat().length > 0)
      this.#tell(`objects that were not imported stay, including ${showByClass(all.flat())}`)
  }

  /** Records what the checks need of any line, whether it is imported or not. */
  #noteContext(line: Line): void {
    this.#saved.addLine(line)
    if ('object' in line && markedKeyOf(line.object) === CATALOG_KEY) this.#catalog.add(line)
  }

  /**
   * Records a line, and checks it if it is imported. At the first instance or class, this reads the
   * cluster, before that line is stored.
   * @param known all that is imported; undefined for a pipe
   */
  async #note(line: Line, known?: Contents): Promise<void> {
    this.#noteContext(line)
    if (!('object' in line)) return
    const { keys, ordered, ifAbsent } = this.#options
    const object = line.object as Exported
    const isExported = versionsOf(object).every((version) => 'owner' in { ...version })
    if (
      !isExported ||
      (keys.length > 0 && !keys.includes(line.key)) ||
      (ordered && !object.ordered)
    )
      return
    this.#contents.add(line)
    if (this.#contents.hashes.size > 0 || this.#contents.hasClasses) {
      this.#before ??= this.#attempt('transfers', () => this.#readCluster(known))
      await this.#before
    }
    if (!object.ordered || ifAbsent) return
    // Two kinds of line are checked one by one: the list of releases, and an object without a class
    // whose code uses messages. The latter gets one warning in all, and a failed check counts as
    // that.
    if (line.key === `${RESERVED_PREFIX}releases`)
      await this.#attempt('the page', () => this.#checkPage(object))
    else if (
      !this.#hasWarnedOfObjects &&
      MESSAGING.test(object.code ?? '') &&
      !parseStub(object.code)
    )
      this.#hasWarnedOfObjects =
        (await this.#attempt('transfers', () => this.#checkObject(object))) !== false
  }

  /**
   * Reads the classes, and the instances that the checks compare: the partners of the imported
   * classes, and the runs of imported workflows. For a pipe, `known` is undefined, and any ordered
   * class may be imported.
   */
  async #readCluster(known: Contents | undefined): Promise<Before> {
    const retries = this.#retries
    const classes = await classesIfAvailable(retries)
    const ordered = classes.filter((view) => view.ordered)
    const ledger = new Ledger(() => true)
    if (ordered.length === 0 || known?.keys.values().some(isOrdered) === false)
      return { classes, links: [], ledger }
    const links = await knownLinks(ordered, await trafficOf(retries), retries)
    const imported = known ? [...known.hashes.keys()] : ordered.map(({ name }) => name)
    const partners = partnersOf(imported, links)
    const wanted = ordered.filter(
      ({ name, isWorkflow }) => partners.includes(name) || (isWorkflow && imported.includes(name))
    )
    if (wanted.length > 0)
      await ledger.addCluster(
        wanted.map(({ name }) => name),
        retries
      )
    return { classes, links, ledger }
  }

  /** Warns if the import has workflows, and names the unfinished runs that it replaces. */
  async #checkRuns(): Promise<void> {
    const before = await this.#before
    const isWorkflow = (name: string) =>
      (this.#catalog.classNamed(name) ?? before?.classes.find((view) => view.name === name))
        ?.isWorkflow
    const names = new Set([...this.#contents.classNames, ...this.#contents.hashes.keys()])
    const stays = (key: string) => this.#options.ifAbsent && before?.ledger.digests.has(key)
    const runs = this.#contents.unfinished.filter((key) => isWorkflow(classOf(key)) && !stays(key))
    this.#warn(movedOn([...names].filter(isWorkflow).sort(), runs.sort()))
  }

  /**
   * Warns if instances that stay may have exchanged messages with those that the import replaces,
   * and if it rewinds runs. With --if-absent, an instance that the cluster has stays.
   */
  async #checkTransfers(): Promise<void> {
    const before = await this.#before
    // An empty cluster has nothing that could stay or go back.
    if (before === undefined || before.ledger.digests.size === 0) return
    const { classes, links, ledger } = before
    const { keys } = this.#contents
    const goesBack = (key: string) =>
      keys.has(key) && !(this.#options.ifAbsent && ledger.digests.has(bareKey(key)))
    const names = new Set(
      keys.values().filter(isOrdered).filter(goesBack).map(bareKey).map(classOf)
    )
    const workflows = classes.filter(({ isWorkflow }) => isWorkflow).map(({ name }) => name)
    const books = compared(this.#saved, ledger, {
      goesBack,
      staying: partnersOf([...names], links),
      workflows
    })
    this.#warn([...brokenTransfers(books, this.#orUndo(INTO_EMPTY)), ...repeatedSteps(books)])
  }

  /**
   * Warns if the import changes a single object that sends or receives messages. Messages are
   * counted only between classes, so no exact check is possible. Resolves to whether it has warned.
   */
  async #checkObject({ key, value }: Exported): Promise<boolean> {
    const now = await exported(this.#retries, key, true)
    if (now === undefined || JSON.stringify(now.value) === JSON.stringify(value)) return false
    this.#warn([
      `a transfer may be lost or made twice, because objects without a class go back (such as ${key}), and their messages are not checked. ${this.#orUndo(INTO_EMPTY)}`
    ])
    return true
  }

  /** Says if the imported list of releases brings back another web page. */
  async #checkPage({ value }: Exported): Promise<void> {
    const now = currentOf(await releasesAt(this.#options))
    if (now && Array.isArray(value) && now.page?.hash !== currentOf(value as Release[])?.page?.hash)
      this.#tell('the earlier page is served again; "halley deploy" publishes the present one')
  }

  #orUndo(advice: string): string {
    return this.#isSaved ? `"halley undo" takes this command back, and ${advice}` : advice
  }

  /**
   * Runs a check, and turns its failure into a warning. A check may need Raft groups or rights that
   * the import does not, so it must not stop the import.
   */
  async #attempt<T>(what: string, check: () => Promise<T>): Promise<T | undefined> {
    try {
      return await check()
    } catch (error) {
      if (!(error instanceof CliError)) throw error
      return void this.#warn([`${what} could not be checked: ${error.message}`])
    }
  }

  #warn(warnings: readonly string[]): void {
    for (const warning of warnings) printWarning(this.#terminal, this.#options, warning, 'warning')
  }

  #tell(note: string): void {
    printWarning(this.#terminal, this.#options, note, 'note')
  }
}
