// A shop in Nest, with a sign-up, tokens and validated bodies. Its rows are in a log, which it syncs before each answer.

import * as crypto from 'node:crypto';
import * as fs from 'node:fs';
import {
  BadRequestException, Body, ConflictException, Controller, Delete, Get, HttpCode, Module, NotFoundException, Param, Patch, Post, Query,
  UnauthorizedException, UseGuards, ValidationPipe,
} from '@nestjs/common';
import { NestFactory } from '@nestjs/core';
import {
  ApiBearerAuth, ApiBody, ApiProperty, ApiPropertyOptional, ApiQuery, DocumentBuilder, PartialType, SwaggerModule,
} from '@nestjs/swagger';
import {
  ArrayMinSize, IsDateString, IsEmail, IsIn, IsInt, IsNumber, IsOptional, IsPositive, IsString, IsUUID, Length, Matches, Max, Min, MinLength,
} from 'class-validator';

const rows = new Map();
const log = fs.openSync('/data/rows', 'a+');
fs.fsyncSync(fs.openSync('/data', 'r'));

function apply(table, id, row) {
  if (row) rows.set(`${table}/${id}`, row);
  else rows.delete(`${table}/${id}`);
}

function store(table, id, row) {
  fs.writeSync(log, `\n${JSON.stringify([table, id, row])}\n`);
  fs.fsyncSync(log);
  apply(table, id, row);
  return row;
}

for (const line of fs.readFileSync(log, 'utf8').split('\n')) {
  try {
    apply(...JSON.parse(line));
  } catch {
    // The line is empty, or a power loss has torn it.
  }
}

class Credentials {
  @ApiProperty() @IsEmail() email: string;
  @ApiProperty() @MinLength(8) password: string;
}

class NewCategory {
  @ApiProperty() @Length(2, 30) name: string;
  @ApiPropertyOptional() @IsOptional() @IsString() description?: string;
}

class NewSupplier {
  @ApiProperty() @IsString() company: string;
  @ApiProperty() @IsEmail() contact: string;
}

class NewProduct {
  @ApiProperty() @IsString() name: string;
  @ApiProperty({ example: 'AB-1234' }) @Matches(/^[A-Z]{2}-\d{4}$/) sku: string;
  @ApiProperty() @IsNumber() @IsPositive() price: number;
  @ApiProperty() @IsUUID() categoryId: string;
  @ApiProperty() @IsUUID() supplierId: string;
}

class NewCustomer {
  @ApiProperty() @IsString() fullName: string;
  @ApiProperty() @IsEmail() email: string;
  @ApiProperty() @IsInt() @Min(18) age: number;
}

class NewOrder {
  @ApiProperty() @IsUUID() customerId: string;
  @ApiProperty({ type: [String] }) @ArrayMinSize(1) @IsUUID('all', { each: true }) productIds: string[];
  @ApiProperty({ enum: ['post', 'pickup'] }) @IsIn(['post', 'pickup']) delivery: string;
  @ApiProperty() @IsDateString() deliverAt: string;
  @ApiPropertyOptional() @IsOptional() @IsString() note?: string;
}

class NewReview {
  @ApiProperty() @IsUUID() productId: string;
  @ApiProperty() @IsInt() @Min(1) @Max(5) stars: number;
  @ApiProperty() @MinLength(20) text: string;
}

const REFERENCES = {
  categoryId: 'categories', supplierId: 'suppliers', customerId: 'customers', productId: 'products', productIds: 'products',
};

function checked(body) {
  for (const [field, table] of Object.entries(REFERENCES)) {
    const unknown = [body[field] ?? []].flat().find((id) => !rows.has(`${table}/${id}`));
    if (unknown) throw new BadRequestException(`${unknown} is not one of the ${table}`);
  }
  return JSON.parse(JSON.stringify(body));
}

class LoggedIn {
  canActivate(context) {
    const token = context.switchToHttp().getRequest().headers.authorization?.replace('Bearer ', '');
    if (!rows.has(`tokens/${token}`)) throw new UnauthorizedException();
    return true;
  }
}

function collection(table, New) {
  class Change extends PartialType(New) {}
  Object.defineProperty(Change, 'name', { value: `Change${New.name}` });
  const validated = (expectedType) => new ValidationPipe({ expectedType, whitelist: true, forbidNonWhitelisted: true });

  @Controller(table) @ApiBearerAuth() @UseGuards(LoggedIn)
  class Collection {
    @Post() @ApiBody({ type: New })
    create(@Body(validated(New)) body) {
      const id = crypto.randomUUID();
      return store(table, id, { id, ...checked(body) });
    }

    @Get() @ApiQuery({ name: 'page', required: false })
    list(@Query('page') page = 1) {
      const all = [...rows].filter(([key]) => key.startsWith(`${table}/`)).map(([, row]) => row);
      return { data: all.slice((page - 1) * 10, page * 10), total: all.length };
    }

    @Get(':id')
    read(@Param('id') id: string) {
      if (!rows.has(`${table}/${id}`)) throw new NotFoundException();
      return rows.get(`${table}/${id}`);
    }

    @Patch(':id') @ApiBody({ type: Change })
    update(@Param('id') id: string, @Body(validated(Change)) body) {
      return store(table, id, { ...this.read(id), ...checked(body) });
    }

    @Delete(':id') @HttpCode(204)
    remove(@Param('id') id: string) {
      store(table, this.read(id).id, null);
    }
  }
  return Collection;
}

const hashed = (password) => crypto.createHash('sha256').update(password).digest('hex');

@Controller('auth')
class Accounts {
  @Post('register')
  register(@Body(new ValidationPipe()) { email, password }: Credentials) {
    if (rows.has(`accounts/${email}`)) throw new ConflictException();
    store('accounts', email, hashed(password));
  }

  @Post('login') @HttpCode(200)
  login(@Body(new ValidationPipe()) { email, password }: Credentials) {
    if (rows.get(`accounts/${email}`) !== hashed(password)) throw new UnauthorizedException();
    const accessToken = crypto.randomUUID();
    store('tokens', accessToken, email);
    return { accessToken };
  }
}

const BODIES = {
  categories: NewCategory, suppliers: NewSupplier, products: NewProduct, customers: NewCustomer, orders: NewOrder, reviews: NewReview,
};

@Module({ controllers: [Accounts, ...Object.entries(BODIES).map(([table, New]) => collection(table, New))] })
class Shop {}

NestFactory.create(Shop).then((app) => {
  app.setGlobalPrefix('api');
  SwaggerModule.setup('docs', app, SwaggerModule.createDocument(app, new DocumentBuilder().addBearerAuth().build()));
  return app.listen(3000);
});
