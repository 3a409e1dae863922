// An organization, which the projects of project.ts read.
import { comet, indexes, query, Refusal } from '@halley/aso'

interface Project {
  owner(): string
}

export default class Org {
  members: string[] = []
  visits = 0

  static indexes = indexes({ byMember: { key: ['members'] } })
  static senders = { secret: ['project'] }

  static async of(user: string) {
    return (await query(Org, 'byMember', { where: { members: user } })).items.map(({ id }) => id)
  }

  static async further(): Promise<string> {
    return comet.object<Project>('project', 'p').owner()
  }

  add(user: string) {
    this.members.push(user)
  }

  remove(user: string) {
    this.members = this.members.filter((member) => member !== user)
  }

  visit() {
    return ++this.visits
  }

  isMember(user: string | undefined) {
    return user !== undefined && this.members.includes(user)
  }

  check(user: string) {
    if (!this.isMember(user)) throw new Refusal('NOT_A_MEMBER', `${user} is not a member`)
  }

  secret() {
    const { object, user, address } = comet.caller
    return { object, user, address }
  }

  echo(...args: unknown[]) {
    return args.map((arg) => (arg === undefined ? 'undefined' : arg))
  }

  dice() {
    return Math.random()
  }

  async readProject(id: string): Promise<string> {
    return comet.object<Project>('project', id).owner()
  }
}
