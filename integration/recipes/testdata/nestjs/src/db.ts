import postgres from '@prisma/orm-postgres/runtime';
import { contractFromJson } from '@prisma/orm-postgres/static';
import type { Contract } from './prisma/contract.d.js';
import contract from './prisma/contract.json' with { type: 'json' };

export const db = postgres({ contract: contractFromJson<Contract>(contract), url: process.env.DATABASE_URL });
