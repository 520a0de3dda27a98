import { BullModule } from '@nestjs/bullmq';
import { Module } from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import { BillsController, BillsResolver, ReceiptsProcessor } from './bills.js';
import { graphQL, queues } from './modules.js';

@Module({
  imports: [graphQL, queues, BullModule.registerQueue({ name: 'receipts' })],
  controllers: [BillsController],
  providers: [BillsResolver, ReceiptsProcessor],
})
class Shop {}

const app = await NestFactory.create(Shop);
app.enableShutdownHooks();
await app.listen(process.env.PORT ?? 3000, '127.0.0.1');
