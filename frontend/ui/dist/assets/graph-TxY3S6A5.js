import{B as p,C as t}from"./index-DlC1pw2F.js";const s=(r,a,g)=>p("api/clew/graph",{...t(r),...a?{service:a}:{}},g);export{s as g};
