// Records which waiting messages an import or a restore cancels by replacing their senders. The
// list goes into the command's save (../undo/saves.ts), for `halley undo`.
//
// A cancelled message leaves its outbox without a trace, just as a delivered one does, so an undo
// could not tell the two apart (../undo/books.ts). This file therefore pauses all deliveries, and
// lists the waiting messages before and after the import. One that has disappeared was cancelled.
import { type NodeOptions, plural, printWarning, Retries, type Terminal } from '@halley/cli-kit'
import { HeldCut } from '../export/cut.ts'
import { isInFlight, Ledger } from '../undo/books.ts'
import type { Save } from '../undo/saves.ts'

/** @param store replaces the objects */
export async function notingCancelled(
  save: Save | undefined,
  options: NodeOptions,
  terminal: Terminal,
  store: () => Promise<unknown>
): Promise<void> {
  const retries = new Retries(options, terminal)
  const pause = save?.hasMessages && (await HeldCut.take(retries, 'import'))
  if (!pause) return void (await store())
  const waiting = async (): Promise<Set<string>> => {
    const ledger = new Ledger(() => false)
    await ledger.addCluster([], retries)
    return new Set(ledger.sends.keys().filter((id) => isInFlight(ledger.sends.get(id))))
  }
  let gone: Set<string>
  try {
    const before = await waiting()
    await store()
    gone = before.difference(await waiting())
  } finally {
    await pause.end()
  }
  if (gone.size === 0) return
  if (pause.isIntact) await save.note('cancelled', [...gone])
  const some = plural(gone.size, 'waiting message')
  const warning = pause.isIntact
    ? `replacing the senders has cancelled ${some}; "halley undo" takes that back too`
    : `${some} may have been cancelled, and an undo may lose them, because the pause of sends has ended early`
  printWarning(terminal, options, warning, 'warning')
}
