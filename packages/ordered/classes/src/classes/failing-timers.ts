// Collects the timers whose ticks fail, while the status of a class scans its instances.
import { mergeTimers } from '@halley/model'
import type { ClassStatus, FailingTimer } from './api.ts'
import type { ScannedPage } from './parts.ts'

const NAMED = 20

export class FailingTimers {
  readonly #named: FailingTimer[] = []
  #count = 0

  get status(): Pick<ClassStatus, 'timersFailing' | 'failingTimers'> {
    return { timersFailing: this.#count, failingTimers: this.#named }
  }

  add(className: string, objects: ScannedPage['objects']): void {
    for (const { key, timers = [] } of objects)
      for (const { name, due, failures } of mergeTimers([{ timers }])) {
        if (failures === undefined) continue
        if (this.#count++ < NAMED)
          this.#named.push({ id: key.slice(className.length + 1), name, failures, due })
      }
  }
}
