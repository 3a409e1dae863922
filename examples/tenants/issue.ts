// An issue of a tenant. Every call and every list asks the tenant whether the caller is a member.
import { comet, indexes, query, Refusal } from 'halley-dht/object'
import type Org from './org.ts'

type Status = 'open' | 'started' | 'closed'

export default class Issue {
  org: string | null = null
  title = ''
  status: Status = 'open'
  openedAt = new Date()

  static indexes = indexes({ recent: { key: ['org', 'openedAt'], with: ['title', 'status'] } })

  async open(org: string, title: string) {
    await requireMember(org)
    if (this.org !== null) throw new Refusal('ISSUE_EXISTS', 'choose another id')
    this.org = org
    this.title = title
  }

  async setStatus(status: Status) {
    await requireMember(this.org)
    this.status = status
  }

  /** A page of the tenant's issues that have one of these statuses, the newest first. */
  static async list(org: string, statuses: Status[], after?: string) {
    await requireMember(org)
    return query(Issue, 'recent', {
      where: { org },
      filter: { status: { in: statuses } },
      reverse: true,
      limit: 20,
      after
    })
  }
}

async function requireMember(org: string | null) {
  const { user } = comet.caller
  const isMember =
    org !== null && user !== undefined && (await comet.object<Org>('org', org).isMember(user))
  if (!isMember) throw new Refusal('FORBIDDEN', 'only members can see and change these issues')
}
