// A class that reads, and then waits again for a unique key.
import { comet, indexes } from '@halley/aso'

interface Rival {
  shown(): string | null
}

export default class Account {
  name: string | null = null

  static indexes = indexes({ byName: { key: ['name'], unique: true } })

  async claim(name: string, rival: string) {
    this.name = name
    return comet.object<Rival>('account', rival).shown()
  }

  shown() {
    return this.name
  }
}
