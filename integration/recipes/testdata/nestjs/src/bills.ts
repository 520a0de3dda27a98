import { InjectQueue, Processor, WorkerHost } from '@nestjs/bullmq';
import { Controller, Get, Param, ParseIntPipe, UnauthorizedException } from '@nestjs/common';
import { Args, Field, Int, Mutation, ObjectType, Parent, Query, ResolveField, Resolver } from '@nestjs/graphql';
import type { Job, Queue } from 'bullmq';
import { GraphQLError } from 'graphql';
import { db } from './db.js';

/** Splits a bill, and fails for 0 people. */
function split(people: number): number {
  if (people === 0) throw new RangeError('nobody pays');
  return Math.floor(60 / people);
}

@Controller()
export class BillsController {
  @Get('split/:people')
  share(@Param('people', ParseIntPipe) people: number): number {
    return split(people);
  }

  @Get('admin')
  admin(): never {
    throw new UnauthorizedException();
  }
}

@ObjectType()
class Bill {
  @Field(() => Int)
  id!: number;

  @Field(() => Int)
  people!: number;
}

@Resolver(() => Bill)
export class BillsResolver {
  constructor(@InjectQueue('receipts') private readonly receipts: Queue<Bill>) {}

  @Query(() => [Bill])
  async bills(): Promise<Bill[]> {
    return await db.orm.public.Bill.all();
  }

  @ResolveField(() => Int)
  share(@Parent() bill: Bill): number {
    return split(bill.people);
  }

  /** The database fails it if the ID is taken. */
  @Mutation(() => Bill)
  async addBill(
    @Args('id', { type: () => Int }) id: number,
    @Args('people', { type: () => Int }) people: number,
  ): Promise<Bill> {
    if (people < 0) throw new GraphQLError('too few people', { extensions: { code: 'BAD_USER_INPUT' } });
    const bill = await db.orm.public.Bill.create({ id, people });
    await this.receipts.add('print', bill);
    return bill;
  }
}

@Processor('receipts')
export class ReceiptsProcessor extends WorkerHost {
  async process(job: Job<Bill>): Promise<string> {
    return `each pays ${split(job.data.people)}`;
  }
}
